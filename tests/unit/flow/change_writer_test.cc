// The records of a stream of changes against a map of the rows.
#include "flow/change_writer.h"

#include "base/prng.h"
#include "sql/stream_statements.h"
#include "stream/row_key.h"
#include "support/memory_store.h"

#include <catch2/catch_test_macros.hpp>

#include <map>
#include <memory>
#include <string>
#include <vector>

namespace weir::apply {
namespace {

// A view with windows, whose rows are (window, n).
struct ChangeRun {
    ChangeRun() {
        record::Stream view;
        view.view.emplace().has_windows = true;
        view.schema.columns = {sql::member_column("w", record::ColumnType::integer),
                               sql::member_column("n", record::ColumnType::integer)};
        record::Schema own = view.schema;
        own.columns[0].source = record::ColumnSource::key;
        writer->set_columns(own, std::make_shared<const record::Stream>(view));
    }

    void put(std::int64_t window, std::int64_t n) const {  // 0: the row is gone
        const std::vector row{store::Value::of(window), store::Value::of(n)};
        REQUIRE(writer->put({}, stream::row_key_from(window), n == 0 ? nullptr : &row));
    }

    // Returns the new records. A tombstone has an empty value.
    std::map<std::string, std::string> end_entry() {
        std::map<std::string, std::string> written;
        DerivedLog log(
            0, [this](PartitionNo) { return end_offset; },
            [&](DerivedBatch&& batch) -> Status {
                auto records = TRY(record::RecordIterator::open(TRY(record::read_batch(batch.bytes)), SIZE_MAX));
                for (record::Record one; TRY(records.next(one)); end_offset++) {
                    CHECK(one.has_value == !one.value.empty());
                    CHECK(written.emplace(one.key, one.value).second);
                }
                return {};
            });
        FlowCounts counts;
        REQUIRE(writer->end_entry(log, counts));
        REQUIRE(log.end_batches());
        return written;
    }

    std::unique_ptr<stream::StateStore> state = stream::make_memory_store();
    stream::StateDrafts drafts{*state};
    std::int64_t end_offset = 0;
    std::unique_ptr<ChangeWriter> writer =
        ChangeWriter::open({"c/"}, drafts, {}, [this] { return end_offset; }).value();
};

TEST_CASE("change writer: an entry gives exactly the rows that differ, also if all are told again") {
    ChangeRun run;
    Prng prng(1);
    std::vector<std::int64_t> rows(20);
    for (int entry = 0; entry < 300; entry++) {
        const std::vector<std::int64_t> before = rows;
        const bool tells_all = prng.chance(0.2);
        for (std::uint64_t changes = prng.below(30); changes > 0; changes--) {
            const std::size_t window = prng.below(rows.size());
            rows[window] = static_cast<std::int64_t>(prng.below(3));
            if (!tells_all) run.put(static_cast<std::int64_t>(window), rows[window]);
        }
        if (tells_all) REQUIRE(run.writer->remove_all());
        std::map<std::string, std::string> want;
        for (std::size_t w = 0; w < rows.size(); w++) {
            if (tells_all && rows[w] != 0) run.put(static_cast<std::int64_t>(w), rows[w]);
            if (rows[w] != before[w])
                want[concat("{\"w\":", w, '}')] = rows[w] == 0 ? "" : concat("{\"w\":", w, ",\"n\":", rows[w], '}');
        }
        REQUIRE(run.end_entry() == want);
    }
}

TEST_CASE("change writer: KEEP writes nothing, and frees the state and the records of its windows") {
    ChangeRun run;
    for (const std::int64_t window : {10, 30, 20}) {
        run.put(window, 1);
        CHECK(run.end_entry().size() == 1);
    }
    CHECK(run.writer->first_needed_offset().value() == 0);
    REQUIRE(run.writer->remove_before({}, stream::row_key_from(30)));
    run.put(20, 0);
    CHECK(run.end_entry().empty());
    CHECK(run.writer->first_needed_offset().value() == 1);
    run.put(30, 2);  // its last change still goes out
    REQUIRE(run.writer->remove_before({}, stream::row_key_from(40)));
    CHECK(run.end_entry().size() == 1);
    CHECK(run.writer->first_needed_offset().value() == INT64_MAX);
    CHECK(run.writer->state().items() == 0);
}

// limit: Derived streams and tables: the keys that such a stream remembers
TEST_CASE("change writer: the remembered keys have a limit") {
    ChangeRun run;
    run.put(1, 1);
    REQUIRE(run.end_entry().size() == 1);
    run.writer->set_state_bytes_max(run.writer->state().bytes());
    run.put(1, 2);
    CHECK(run.end_entry().size() == 1);
    for (std::int64_t window = 2; window < 1000; ++window)
        run.put(window, 1);
    DerivedLog log(
        0, [&run](PartitionNo) { return run.end_offset; }, [](DerivedBatch&&) { return Status(); });
    FlowCounts counts;
    const Status ended = run.writer->end_entry(log, counts);
    REQUIRE_FALSE(ended);
    CHECK(ended.error().detail.starts_with("the keys of its rows have more than 4 GiB"));
}

}  // namespace
}  // namespace weir::apply

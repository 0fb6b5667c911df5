// The limits and the memory of OVER. tests/system/views/test_stream_steps.py compares its functions with queries.
#include "stream/over.h"

#include "support/memory_store.h"
#include "unit/stream/tumble_fixture.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <memory>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

namespace weir::stream {
namespace {

// count(*) OVER (PARTITION BY k ORDER BY time RANGE `preceding` PRECEDING)
struct OverRun {
    OverRun(std::int64_t preceding, std::int64_t lateness_ms, StateBudget allowed) : budget(std::move(allowed)) {
        plan.source = store::make_schema({{"k", ColumnType::integer}});
        plan.source.partitions = 1;
        plan.joined = store::make_schema({{"k", ColumnType::integer}, {"n", ColumnType::integer}});
        plan.columns = {{left_side, 0}, {right_side, 0}};
        plan.values = {{0, ""}};
        plan.calls = {{.keys = {0}, .is_range = true, .preceding = preceding}};
        plan.lateness_ms = lateness_ms;
        open();
    }
    void open() {
        over.reset();
        drafts = std::make_unique<StateDrafts>(*state);
        budget.drafts = drafts.get();
        over = open_over(plan, budget, *drafts, "o/").value();
    }
    void restart() {
        StateChanges changes(drafts.get());
        REQUIRE(over->collect_checkpoint(changes));
        REQUIRE(state->commit_after(drafts->seal(), changes.take_rest()));
        open();
    }

    // One entry, with an event at each time. Its key is its time modulo `keys`.
    Result<std::string> send(const std::vector<std::int64_t>& times_ms, std::int64_t keys) {
        record::ColumnBatch batch;
        batch.reset(plan.source);
        for (const std::int64_t time_ms : times_ms) {
            store::add_row(plan.source, batch, {store::Value::of(time_ms % keys)});
            batch.event_time_ms.back() = time_ms;
        }
        std::vector<std::uint32_t> all(batch.rows);
        std::iota(all.begin(), all.end(), 0);
        const OnJoined collect = [this](const JoinedRows& joined) {
            for (const std::uint32_t row : joined.rows)
                counts.push_back(joined.columns->columns[1].number[row]);
            dirty_bytes_max = std::max(dirty_bytes_max, over->dirty_bytes());
            return Status();
        };
        TRY(over->process({left_side, {0, offset, &batch, all, 0}, [](std::size_t, std::string&) {}, {}}, late,
                          collect));
        offset += std::ssize(times_ms);
        return over->end_entry(collect);
    }

    StateBudget budget;
    OverPlan plan;
    std::unique_ptr<StateStore> state = make_memory_store();
    std::unique_ptr<StateDrafts> drafts;
    std::unique_ptr<EventOperator> over;
    std::int64_t offset = 0;
    std::vector<LateRow> late;
    std::vector<std::int64_t> counts;
    std::uint64_t dirty_bytes_max = 0;
};

// limit: Derived streams and tables: events that wait for
TEST_CASE("over: at a limit the oldest events come out early, and events up to their time are late") {
    OverRun run(-1, 1000, {.items_max = 2});
    CHECK(run.send({30, 10, 20, 10}, 1).value() == "2 waiting events");
    CHECK(run.counts == std::vector<std::int64_t>{2, 2});
    run.restart();
    CHECK(run.send({10}, 1).value().empty());
    CHECK(run.late.size() == 1);
    CHECK(run.send({11}, 1).value() == "2 waiting events");
    CHECK(run.counts == std::vector<std::int64_t>{2, 2, 3});
}

// limit: Derived streams and tables: keys and values in the frames
TEST_CASE("over: a RANGE forgets quiet keys, and an unbounded frame stops at its limit") {
    OverRun sliding(3, 0, {.items_max = 10}), unbounded(-1, 0, {.items_max = 10});
    for (std::int64_t time_ms = 0; time_ms < 100; ++time_ms) {
        REQUIRE(sliding.send({time_ms}, 50));
        if (time_ms == 40) sliding.restart();
        if (time_ms <= 10) REQUIRE(unbounded.send({time_ms}, 50));
    }
    CHECK(sliding.counts == std::vector<std::int64_t>(99, 1));
    CHECK(unbounded.send({11}, 50).error().code == Errc::too_large);
}

TEST_CASE("over: an entry that releases more than memory holds spills, and loses nothing") {
    constexpr std::uint64_t cache_bytes = 256 << 10;
    constexpr std::int64_t keys = 4000;
    const auto cache = std::make_shared<SharedCache>(SharedCache{.bytes_max = cache_bytes});
    OverRun run(keys, 0, {.shared_cache = cache});
    std::vector<std::int64_t> times_ms(3 * keys + 1), wanted(3 * keys, 2);
    std::iota(times_ms.begin(), times_ms.end(), 0);
    std::fill_n(wanted.begin(), keys, 1);
    REQUIRE(run.send(times_ms, keys));
    CHECK(run.counts == wanted);
    CHECK(run.dirty_bytes_max < cache_bytes);
}

}  // namespace
}  // namespace weir::stream

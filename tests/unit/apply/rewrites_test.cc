#include "base/prng.h"
#include "bench.h"
#include "support/ok.h"

#include <array>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace weir::apply {
namespace {

// Two replicas get the same entries. One does its rewrites at once, the other when it is told to.
struct CompactedTopic {
    Bench eager, lazy;
    ObjectId id;
    std::array<std::int64_t, 2> ends{};
    std::array<std::map<std::int64_t, std::pair<std::string, bool>>, 2> model;  // by offset: key, and has a value

    explicit CompactedTopic(const std::string& configs, Format format = Format::v4) {
        const std::string sql =
            "CREATE STREAM s (k TEXT FROM KEY, n INTEGER, ts TIMESTAMP FROM TIMESTAMP, EVENT TIME ts) "
            "PARTITIONS 2 ON ERROR KEEP WITH (" +
            configs + ")";
        for (Bench* b : {&eager, &lazy}) {
            REQUIRE(b->add({log::RaiseFormat{format}}));
            id = b->make(log::ObjectKind::stream, "s", sql.c_str());
        }
    }
    Status add(const log::Section& section) {
        const bool is_batch = std::holds_alternative<log::BatchSection>(section);
        REQUIRE(lazy.add({section}));
        REQUIRE(eager.add({section}, !is_batch));
        if (is_batch) return {};
        drain(eager);
        return eager.answers.back();
    }
    void send(std::size_t p, const std::vector<std::pair<std::string, bool>>& records) {
        record::BatchBuilder builder;
        log::BatchSection section = eager.batch_of(id, static_cast<PartitionNo>(p), ends.at(p), {{t0, "{}"}});
        for (const auto& one : records) {
            const std::string value = "{\"n\":" + std::to_string(ends.at(p)) + "}";
            builder.add(t0, one.first, one.second ? std::string_view(value) : std::string_view());
            model.at(p)[ends.at(p)++] = one;
        }
        section.count = static_cast<std::uint32_t>(records.size());
        section.batch = builder.finish(section.base_offset, 1);
        REQUIRE(add(section));
    }
    static void turn(Bench& b) {
        b.clock.advance_ms(200);
        b.settle();
        if (!b.jobs.empty()) b.run_job();
    }
    static void drain(Bench& b) {
        turn(b);
        for (int i = 0; i < 1000 && b.applier->counters().rewrites_waiting > 0; i++)
            turn(b);
        REQUIRE(b.applier->counters().rewrites_waiting == 0);
    }
    // Offsets; tombstones have a '-'.
    std::string left(Bench& b, PartitionNo p, bool with_tombstones = true) const {
        const auto db = b.tables();
        const auto row = test::ok(
            db->prepare("SELECT start_offset, end_offset, last_segment, last_bytes FROM _ends WHERE stream = " +
                        std::to_string(id.packed()) + " AND partition = " + std::to_string(p)));
        REQUIRE(test::ok(row->step()));
        const log::ReadBound bound{row->column(0).integer, row->column(1).integer, row->column(2).integer,
                                   static_cast<std::uint64_t>(row->column(3).integer)};
        const auto batches = test::ok(log::PartitionReader::open(*b.disk, b.partition(id, p), bound, {}, true));
        std::string offsets;
        while (const auto bytes = test::ok(batches->next())) {
            auto records = test::ok(record::RecordIterator::open(test::ok(record::read_batch(*bytes)), 1 << 20));
            for (record::Record one; test::ok(records.next(one));)
                if (one.offset >= bound.start_offset && (one.has_value || with_tombstones))
                    offsets += std::to_string(one.offset) + (one.has_value ? " " : "- ");
        }
        return offsets;
    }
    std::size_t due() const { return eager.applier->due_compactions(eager.append_ms).size(); }
    void wait(std::int64_t ms) { lazy.append_ms = eager.append_ms += ms; }
};

void change_topic(CompactedTopic& t, Prng& chance) {
    const std::uint64_t what = chance.below(100);
    const std::size_t p = chance.below(2);
    auto& model = t.model.at(p);
    if (what < 75 || t.ends.at(p) == 0) {
        std::vector<std::pair<std::string, bool>> records(1 + chance.below(20));
        for (auto& one : records)
            one = {std::to_string(chance.below(40)), chance.chance(0.9)};
        t.send(p, records);
    } else if (what < 83) {
        const auto from = static_cast<std::int64_t>(chance.below(static_cast<std::uint64_t>(t.ends.at(p))));
        const std::int64_t to = std::min(from + 15, t.ends.at(p));
        model.erase(model.lower_bound(from), model.lower_bound(to));
        REQUIRE(t.add(log::Remove{t.id, static_cast<PartitionNo>(p), {{from, to}}}));
    } else if (what < 95) {
        for (auto& records : t.model) {
            std::map<std::string, std::int64_t> last;
            for (const auto& [offset, one] : records)
                last[one.first] = offset;
            std::erase_if(records, [&last](const auto& at) { return last[at.second.first] != at.first; });
        }
        REQUIRE(t.add(log::Compact{t.id}));
    } else {
        REQUIRE(t.add(log::Retain{t.id, t.eager.append_ms - 60'000, 40'000}));
    }
}

TEST_CASE("rewrites: replicas end with the same records and views, whenever they rewrite, cut and crash") {
    for (std::uint64_t seed = 1; seed <= 3; seed++) {
        INFO("seed " << seed);
        Prng chance(seed);
        CompactedTopic t(
            "'cleanup.policy' = 'compact,delete', 'delete.retention.ms' = '9000', 'retention.ms' = '320000'");
        for (int i = 0; i < 120; i++) {
            change_topic(t, chance);
            if (chance.chance(0.1)) t.lazy.applier->want_checkpoint();
            if (chance.chance(0.2)) t.turn(t.lazy);
            if (chance.chance(0.03)) t.lazy.reopen_and_replay();
        }
        // The lazy one has not built the view when it must be live.
        const ObjectId view = t.eager.make(log::ObjectKind::view, "v", view_sql, t.id);
        t.lazy.make(log::ObjectKind::view, "v", view_sql, t.id);
        CHECK(t.add(log::Compact{t.id}).error().code == Errc::building);
        REQUIRE(t.add(log::ViewLive{view}));
        t.drain(t.lazy);
        const std::string starts = "SELECT start_offset FROM _ends",
                          rows = "SELECT c1, c2 FROM " + store::quote_name(view_table(view));
        CHECK(t.lazy.rows(starts) == t.eager.rows(starts));
        CHECK(t.lazy.rows(rows) == t.eager.rows(rows));
        std::int64_t total = 0;
        for (PartitionNo p = 0; p < 2; p++) {
            const std::int64_t start = std::stoll(t.eager.rows(starts + " WHERE partition = " + std::to_string(p)));
            std::string want;
            for (const auto& [offset, one] : t.model.at(static_cast<std::size_t>(p))) {
                if (offset < start || !one.second) continue;
                want += std::to_string(offset) + " ";
                total += offset;
            }
            CHECK(t.left(t.eager, p, false) == want);
            CHECK(t.left(t.lazy, p) == t.left(t.eager, p));
        }
        CHECK(t.eager.rows(rows).ends_with("|" + std::to_string(total)));
    }
}

TEST_CASE("rewrites: compaction follows the topic's lags, and a tombstone stays for delete.retention.ms after it") {
    CompactedTopic t(
        "'cleanup.policy' = 'compact', 'min.compaction.lag.ms' = '60000', "
        "'max.compaction.lag.ms' = '120000', 'delete.retention.ms' = '600000'");
    t.send(0, {{"a", true}, {"b", true}, {"a", true}, {"b", false}});
    REQUIRE(t.add(log::Compact{t.id}));
    CHECK(t.left(t.eager, 0) == "0 1 2 3- ");
    CHECK(t.due() == 0);
    t.wait(60'000);
    t.send(0, {{"a", true}});
    t.turn(t.eager);
    REQUIRE(t.due() == 1);
    REQUIRE(t.add(log::Compact{t.id, 0}));
    CHECK(t.left(t.eager, 0) == "2 3- 4 ");
    t.wait(120'000);
    REQUIRE(t.due() == 1);
    REQUIRE(t.add(log::Compact{t.id, 0}));
    CHECK(t.left(t.eager, 0) == "3- 4 ");
    CHECK(t.due() == 0);
    t.wait(480'000);
    REQUIRE(t.due() == 1);
    REQUIRE(t.add(log::Compact{t.id, 0}));
    CHECK(t.left(t.eager, 0) == "4 ");
}

TEST_CASE("rewrites: nothing is due before format 4, nor in a topic that keeps all versions") {
    const auto due = [](const char* policy, Format format) {
        CompactedTopic t(std::string("'max.compaction.lag.ms' = '1', 'cleanup.policy' = ") + policy, format);
        t.send(0, {{"a", true}, {"a", true}});
        t.turn(t.eager);
        t.wait(10);
        return t.due();
    };
    CHECK(due("'compact'", Format::v4) == 1);
    CHECK(due("'compact'", Format::v3) == 0);
    CHECK(due("'delete'", Format::v4) == 0);
}

TEST_CASE("rewrites: a compaction waits for the queries that began before it") {
    CompactedTopic t("'cleanup.policy' = 'compact'");
    t.send(0, {{"a", true}});
    t.turn(t.eager);
    const auto query = t.eager.tables();
    REQUIRE(query->exec("BEGIN; SELECT count(*) FROM _ends"));
    t.send(0, {{"a", true}});
    REQUIRE(t.eager.add({log::Compact{t.id}}));
    for (int i = 0; i < 10; i++)
        t.turn(t.eager);
    CHECK(t.left(t.eager, 0) == "0 1 ");
    REQUIRE(query->exec("COMMIT"));
    t.drain(t.eager);
    CHECK(t.left(t.eager, 0) == "1 ");
}

}  // namespace
}  // namespace weir::apply

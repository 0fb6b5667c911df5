// Views at their limits, and KEEP: the same rows live, after a replay and in a new build.
#include "unit/apply/bench.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::apply {
namespace {

constexpr const char* by_id =
    "CREATE MATERIALIZED VIEW v AS SELECT window_start, id, count(*) AS c FROM TUMBLE(s, 1m) GROUP BY window_start, id "
    "EMIT CHANGES SEMANTICS 2";

struct ViewTables {
    std::string rows, late, counts, windows;
    bool operator==(const ViewTables&) const = default;
};

ViewTables tables_of(const Bench& b, ObjectId view) {
    const std::string of = " WHERE view = " + std::to_string(view.packed());
    return {b.rows("SELECT * FROM \"" + view_table(view) + "\" ORDER BY 1"),
            b.rows("SELECT * FROM \"" + late_table(view) + "\" ORDER BY 1, 2"),
            b.rows("SELECT seen, windowed, late, open_groups, row_count FROM _views" + of),
            b.rows("SELECT window_start, groups FROM _windows" + of + " ORDER BY 1")};
}

}  // namespace

// limit: Views: open groups or sessions
TEST_CASE(
    "rule: a derived row is the log's alone: at a limit windows close at the same entry, live, in a replay and in a "
    "build",
    "[rule]") {
    Bench b([](ApplyOptions& options) { options.groups_max = 20; });
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    const auto live = b.make(log::ObjectKind::view, "v", by_id, id);
    std::int64_t offsets[2] = {};
    const auto add = [&](PartitionNo p, int count, std::int64_t first_ms) {
        offsets[p] += count;
        return b.batch(id, p, offsets[p] - count, count, first_ms);
    };
    for (int entry = 0; entry < 12; ++entry) {
        const std::int64_t at_ms = t0 + entry * 60'000;
        // More than the limit within one entry, some of it for windows that are closed by then.
        REQUIRE(b.add({add(0, 7, at_ms), add(1, 9, at_ms - 180'000), add(0, 6, at_ms - 60'000)}));
        b.settle();
        if (entry == 6) b.checkpoint();
    }
    const ViewTables want = tables_of(b, live);
    CHECK(b.rows("SELECT late > 0, open_groups <= 20, seen FROM _views") == "1|1|264");
    CHECK(b.rows("SELECT state FROM _objects WHERE kind = 'view'") == "live");
    CHECK(b.rows("SELECT reason, listed > 0 FROM _omissions") == "closed_window|1");
    const auto built = b.make(log::ObjectKind::view, "w", std::string(by_id).replace(25, 1, "w").c_str(), id);
    b.make_live();
    CHECK(tables_of(b, built) == want);
    const std::string digest = b.digest();
    b.reopen_and_replay();
    CHECK(tables_of(b, live) == want);
    CHECK(tables_of(b, built) == want);
    CHECK(b.digest() == digest);
}

TEST_CASE("KEEP: a tick removes old rows, and they never come back") {
    Bench b;
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    const auto view = b.make(log::ObjectKind::view, "v",
                             "CREATE MATERIALIZED VIEW v AS SELECT window_start, count(*) AS c FROM TUMBLE(s, 1m) "
                             "GROUP BY window_start KEEP 10m EMIT CHANGES SEMANTICS 2",
                             id);
    const auto starts = [&] {
        return b.rows("SELECT (c0 - " + std::to_string(t0) + ") / 60000 FROM \"" + view_table(view) + "\"");
    };
    REQUIRE(b.add({b.batch(id, 0, 0, 1, t0), b.batch(id, 1, 0, 1, t0 + 60'000)}));
    REQUIRE(b.add({b.batch(id, 0, 1, 1, t0 + 11 * 60'000), b.batch(id, 1, 1, 1, t0 + 12 * 60'000)}));
    b.settle();
    CHECK_FALSE(b.needs.contains(id));  // the first window ended ten minutes before the least watermark, not more
    REQUIRE(b.add({b.batch(id, 0, 2, 1, t0 + 11 * 60'000 + 1)}));
    b.settle();
    CHECK(b.needs[id].first <= b.next_append_ms());
    CHECK(starts() == "0 1 11 12");
    REQUIRE(b.add({log::Tick{id}}));
    b.settle();
    CHECK(starts() == "1 11 12");
    CHECK(b.rows("SELECT row_count FROM _views") == "3");
    CHECK(b.needs[id].first == INT64_MAX);
    REQUIRE(b.add({b.batch(id, 0, 3, 1, t0 + 1)}));
    b.settle();
    CHECK(starts() == "1 11 12");
    CHECK(b.rows("SELECT seen, late FROM _views") == "6|1");
    const std::string digest = b.digest();
    for (int life = 0; life < 2; ++life) {
        b.reopen_and_replay();
        CHECK(b.digest() == digest);
        if (life == 0) b.checkpoint();  // the second life begins there
    }
    REQUIRE(b.add({b.batch(id, 0, 4, 1, t0 + 2)}));
    b.settle();
    CHECK(starts() == "1 11 12");
    CHECK(b.rows("SELECT seen, late FROM _views") == "7|2");
}

}  // namespace weir::apply

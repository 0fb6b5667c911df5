// Groups of views that leave memory ahead of their checkpoint.
#include "unit/apply/bench.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::apply {
namespace {

constexpr const char* users_sql =
    "CREATE MATERIALIZED VIEW u AS SELECT window_start, id, count(*) AS c, max(id) AS m, min(id) AS l, first(id) AS f, "
    "last(id) AS z FROM TUMBLE(s, 1m) GROUP BY window_start, id LATENESS 1h EMIT CHANGES";

// Entries with batches of many steps, and a checkpoint that ends late or none; then a crash.
std::string life(std::uint64_t dirty_bytes, bool with_checkpoint, std::uint64_t& spills) {
    Bench b([dirty_bytes](ApplyOptions& options) {
        options.checkpoint_dirty_bytes = dirty_bytes;
        options.views_cache_bytes = 1 << 20;
        options.partition.segment_bytes = 64 << 20;
    });
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    b.make(log::ObjectKind::view, "v", view_sql, id);
    b.make(log::ObjectKind::view, "u", users_sql, id);
    REQUIRE(b.add({b.batch(id, 0, 0, 60'000, t0)}));
    if (with_checkpoint) {
        b.applier->want_checkpoint();
        b.settle();
        REQUIRE(b.jobs.size() == 1);
    }
    REQUIRE(b.add({b.batch(id, 1, 0, 30'000, t0)}));
    REQUIRE(b.add({b.batch(id, 0, 60'000, 30'000, t0)}));
    if (with_checkpoint) b.run_job();
    spills += b.applier->counters().spills;
    const std::string before = b.digest();
    b.reopen_and_replay();
    CHECK(b.digest() == before);
    spills += b.applier->counters().spills;
    return before;
}

TEST_CASE("apply: an entry that changes more groups than memory is for leaves what any other does") {
    std::uint64_t none = 0, some = 0;
    const std::string whole = life(1u << 30, false, none);
    CHECK(life(100'000, false, some) == whole);
    CHECK(life(100'000, true, some) == whole);
    CHECK(none == 0);
    CHECK(some > 10);
}

TEST_CASE("apply: a batch of many MiB is made columns in parts, with late events in each") {
    Bench b([](ApplyOptions& options) { options.partition.segment_bytes = 64 << 20; });
    b.settle();
    const auto id = b.make(log::ObjectKind::stream, "s", stream_sql);
    const auto view = b.make(log::ObjectKind::view, "v", view_sql, id);
    constexpr int count = 12;
    std::vector<std::pair<std::int64_t, std::string>> records;
    for (int i = 0; i < count; i++) {
        const std::int64_t at = t0 + (i % 2 == 0 ? i * 60'000 : 0);  // each second one falls behind
        const std::string n = std::to_string(i), ts = std::to_string(at);
        records.emplace_back(at,
                             "{\"id\":\"" + std::string(1'000'000, 'x') + n + "\",\"n\":" + n + ",\"ts\":" + ts + "}");
    }
    REQUIRE(b.add({b.batch_of(id, 0, 0, records)}));
    b.settle();
    CHECK(b.applier->counters().decoded_again == count);
    // The first event and the one behind it are of one window, which is not over before the third.
    CHECK(b.rows("SELECT c1, c2 FROM \"" + view_table(view) + "\" ORDER BY c0") == "2|1 1|2 1|4 1|6 1|8 1|10");
    CHECK(b.rows("SELECT offset, length(raw) FROM \"" + late_table(view) + "\" ORDER BY 1") ==
          "3|1000035 5|1000035 7|1000035 9|1000035 11|1000037");
    CHECK(b.applier->counters().late == 5);
}

}  // namespace
}  // namespace weir::apply

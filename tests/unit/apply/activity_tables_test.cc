#include "durable/activity_tables.h"

#include "bench.h"

#include <cstddef>

namespace weir::apply {
namespace {

TEST_CASE("activity: a section counts once, whether it is sent again or replayed") {
    Bench b;
    const auto add = [&b](const char* node, std::uint64_t run, std::uint64_t number) {
        REQUIRE(b.add({log::ActivityRows{node, run, number, {{AuditKind::change, 7, "a"}}, {{"k", {1, 2, 3, 4, 5}}}}}));
        b.settle();
    };
    add("n1", 9, 1);
    b.checkpoint();
    add("n1", 9, 2);
    add("n1", 9, 2);
    add("n1", 9, 1);
    add("n2", 9, 1);
    add("n1", UINT64_MAX, 1);
    b.reopen_and_replay();
    CHECK(b.rows("SELECT count(*) FROM _audit") == "4");
    CHECK(b.rows("SELECT events || bytes || queries || query_us || throttled FROM _usage") == "48121620");
}

TEST_CASE("activity: the oldest rows of a kind go, and those of other kinds stay") {
    Bench b;
    log::ActivityRows section{"n1", 1, 1, {{AuditKind::admin_change, 0, "statement"}}, {}};
    const std::int64_t kept = audit_rows_kept[static_cast<std::size_t>(AuditKind::change)];
    for (std::int64_t time_ms = 0; time_ms < kept + 5; ++time_ms)
        section.audit.push_back({AuditKind::change, time_ms, "save_query"});
    REQUIRE(b.add({section}));
    b.settle();
    CHECK(b.rows("SELECT count(*) FROM _audit") == std::to_string(kept + 1));
    CHECK(b.rows("SELECT min(time) FROM _audit WHERE action = 'save_query'") == "5");
}

}  // namespace
}  // namespace weir::apply

#include "durable/activity_tables.h"

#include "bench.h"

#include <array>
#include <cstddef>
#include <string>
#include <utility>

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

// limit: Audit and usage: changes by admins in
// limit: Audit and usage: changes by other keys
// limit: Audit and usage: refusals
// limit: Audit and usage: reads
// limit: Audit and usage: rows of `sys.usage`
TEST_CASE("activity: each kind of row, and the usage, keep their newest rows", "[large]") {
    Bench b;
    std::uint64_t number = 0;
    const auto add = [&](log::ActivityRows section) {
        section.number = ++number;
        REQUIRE(b.add({section}));
        b.settle();
    };
    for (std::size_t kind = 0; kind < audit_kinds; ++kind) {
        const std::int64_t kept = std::array<std::int64_t, audit_kinds>{20'000, 20'000, 50'000, 100'000}.at(kind);
        const std::string action = std::to_string(kind);
        std::int64_t time_ms = 0;
        for (const std::int64_t end : {kept, kept + 5000}) {
            log::ActivityRows section{"n1", 1, 0, {}, {}};
            for (; time_ms < end; ++time_ms)
                section.audit.push_back({static_cast<AuditKind>(kind), time_ms, action});
            add(std::move(section));
            CHECK(b.rows(concat("SELECT count(*), min(time) FROM _audit WHERE action = '", action, "'")) ==
                  concat(kept, "|", end - kept));
        }
    }
    log::ActivityRows section{"n1", 1, 0, {}, {}};
    for (std::int64_t key = 0; key < usage_rows_kept + 5000; ++key)
        section.usage.push_back({std::to_string(key), {}});
    add(std::move(section));
    CHECK(b.rows("SELECT count(*), min(CAST(key AS INTEGER)) FROM _usage") == concat(usage_rows_kept, "|5000"));
}

}  // namespace
}  // namespace weir::apply

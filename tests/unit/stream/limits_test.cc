// What a view may hold, and what closes when it holds more. KEEP.
#include "support/memory_store.h"
#include "unit/stream/tumble_fixture.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <vector>

namespace weir::stream {
namespace {

AggregationPlan open_plan() {
    AggregationPlan plan = simple_plan();
    plan.lateness_ms = never_late_ms;
    return plan;
}

void restart(ViewRun& run) {
    run.take_rows();
    run.collect();
    run.commit();
    run.open();
}

TEST_CASE("above a limit the oldest windows close: their rows stay, and what comes for them is late") {
    AggregationPlan plan = open_plan();
    plan.groups_max = 3;
    auto state = make_memory_store();
    ViewRun run(plan, *state);
    const std::vector<Event> log = {at(0, 1),    at(0, 2),    at(1000, 1), at(2000, 1), at(900, 1), at(900, 3),
                                    at(2001, 2), at(2001, 3), at(1500, 1), at(2002, 4), at(3000, 1)};
    REQUIRE(run.feed(log, 0, 4));
    CHECK(run.view->open_groups() == 4);  // an entry is fed whole, however much it brings
    CHECK(run.view->fit().value() == "3 open groups");
    CHECK(run.view->open_groups() == 2);
    CHECK(run.view->fit().value().empty());
    REQUIRE(run.feed(log, 4, 6));
    CHECK(run.view->counts().late == 2);
    CHECK(run.seen.late.size() == 2);
    restart(run);
    REQUIRE(run.feed(log, 4, 6));  // it knows how far it closed
    CHECK(run.view->counts().late == 4);
    REQUIRE(run.feed(log, 6, 8));
    CHECK(run.view->fit().value() == "3 open groups");
    REQUIRE(run.feed(log, 8, 9));
    CHECK(run.view->counts().late == 5);
    CHECK(run.finish().rows() == "0,1,1,1 | 0,2,1,1 | 1000,1,1,1 | 2000,1,1,1 | 2000,2,1,1 | 2000,3,1,1");
    // The newest window does not close.
    REQUIRE(run.feed(log, 9, 10));
    const auto full = run.view->fit();
    REQUIRE_FALSE(full);
    CHECK(full.error().code == Errc::too_large);
    CHECK(full.error().detail.find("newest window alone has more than 3 open groups") != std::string::npos);
    CHECK(run.view->open_groups() == 4);
}

// limit: Views: values of
// limit: Views: state of a view on disk
// limit: Views: open windows
TEST_CASE("the number of windows, of distinct values and the bytes of state have limits, too") {
    const std::string long_text(10'000, 'x');
    const auto closes = [&](AggregationPlan plan, const std::string& what) {
        INFO(what);
        auto state = make_memory_store();
        ViewRun run(plan, *state);
        std::vector<Event> log;
        for (int i = 0; i < 6; ++i)
            log.push_back({0, i * 1000, {n(200), n(i), Value::null(), t(long_text)}});
        log.push_back({0, 5001, {n(200), n(9), Value::null(), t(long_text)}});
        for (std::size_t i = 0; i < log.size(); ++i) {
            REQUIRE(run.feed(log, i, i + 1));
            const auto had = run.view->fit();
            REQUIRE(had);
            CHECK(had.value() == (i < 3 ? "" : i == 6 && what != "3 distinct values" ? "" : what));
            const std::uint64_t bytes = run.view->state_bytes();
            restart(run);
            CHECK(run.view->state_bytes() == bytes);  // so a restart closes nothing else
        }
        CHECK(run.view->open_groups() == (what == "3 distinct values" ? 2 : 3));
        CHECK(run.seen.table.size() == 6);
    };
    AggregationPlan plan = open_plan();
    plan.windows_max = 3;
    closes(plan, "3 open windows");
    plan = open_plan();
    plan.aggregates = {{Aggregate::count_distinct, {1, ""}}};
    plan.distinct_max = 3;
    closes(plan, "3 distinct values");
    plan = open_plan();
    plan.aggregates = {{Aggregate::last, {3, ""}}};
    plan.state_bytes_max = 35'000;
    closes(plan, "35000 bytes of state");
    plan.keys[1].input = {3, ""};
    plan.aggregates = {{Aggregate::count_star, {}}};
    closes(plan, "35000 bytes of state");
}

TEST_CASE("EMIT FINAL and EVERY: a window that closes at a limit has its last rows written at once") {
    for (const bool is_final : {true, false}) {
        AggregationPlan plan = simple_plan();
        plan.partitions = 2;  // the other one has no event: nothing is final
        plan.windows_max = 1;
        if (is_final)
            plan.emit = Emit::final_rows;
        else
            plan.emit_every_ms = 1'000'000;
        auto state = make_memory_store();
        ViewRun run(plan, *state);
        const std::vector<Event> log = {at(500, 1), at(600, 2), at(1500, 1)};
        REQUIRE(run.feed(log, 0, 3));
        run.take_rows();
        CHECK(run.seen.table.empty());
        CHECK(run.view->fit().value() == "1 open windows");
        CHECK(run.view->has_dirty_rows());
        CHECK(run.finish().rows() == "0,1,1,1 | 0,2,1,1");
    }
}

TEST_CASE("KEEP: what is removed takes no more rows, also after a restart") {
    AggregationPlan plan = open_plan();
    plan.keep_ms = 10'000;
    auto state = make_memory_store();
    ViewRun run(plan, *state);
    const std::vector<Event> log = {at(2500), at(1500), at(3500), at(1600), at(3600)};
    CHECK(run.view->rows_from_ms() == INT64_MAX);
    REQUIRE(run.feed(log, 0, 3));
    CHECK(run.view->rows_from_ms() == 1000);
    run.view->remove_before(1000);
    CHECK(run.view->removed_before_ms() == INT64_MIN);  // nothing was there
    run.view->remove_before(3000);
    CHECK(run.view->removed_before_ms() == 3000);
    CHECK(run.view->rows_from_ms() == 3000);
    CHECK(run.view->open_groups() == 1);
    restart(run);
    for (const auto& [key, row] : run.seen.table)
        CHECK((key < row_key_from(3000)) == !row.starts_with("3000,"));
    CHECK(run.view->rows_from_ms() == 3000);
    REQUIRE(run.feed(log, 3, 5));
    CHECK(run.view->counts().late == 1);
    CHECK(run.view->open_groups() == 1);
}

TEST_CASE("KEEP: of many groups only the oldest go at once, at least a window") {
    AggregationPlan plan = open_plan();
    plan.keep_ms = 10'000;
    auto state = make_memory_store();
    ViewRun run(plan, *state);
    std::vector<Event> log;
    for (int window = 0; window < 3; ++window) {
        for (int i = 0; i < 60'000; ++i)
            log.push_back(at(window * 1000, i));
    }
    REQUIRE(run.feed(log, 0, log.size()));
    for (const std::int64_t from_ms : {std::int64_t{1000}, std::int64_t{2000}, INT64_MAX}) {
        run.view->remove_before(3000);
        CHECK(run.view->rows_from_ms() == from_ms);
    }
    CHECK(run.view->open_groups() == 0);
}

// limit: Views: groups, distinct values and state of a view without a window
TEST_CASE("a view without a window has nothing to close, and so stops at a limit") {
    AggregationPlan plan = open_plan();
    plan.windows.size = Windows::all_time;
    std::erase_if(plan.keys, [](const GroupTerm& key) { return key.kind != GroupTerm::Kind::input; });
    plan.groups_max = 3;
    auto state = make_memory_store();
    ViewRun run(plan, *state);
    std::vector<Event> log;
    for (int i = 0; i < 300; ++i)
        log.push_back({0, i, {n(i), n(i), Value::null(), t("")}});
    REQUIRE(run.feed(log, 0, 3));
    CHECK(run.view->fit().value().empty());
    REQUIRE(run.feed(log, 3, log.size()));
    const auto fitted = run.view->fit();
    REQUIRE_FALSE(fitted);
    CHECK(fitted.error().detail.find("more than 3 ") != std::string::npos);
}

}  // namespace
}  // namespace weir::stream

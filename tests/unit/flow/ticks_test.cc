#include "flow/ticks.h"

#include "support/memory_store.h"
#include "unit/stream/tumble_fixture.h"

#include <catch2/catch_test_macros.hpp>

#include <vector>

namespace weir::apply {
namespace {

using stream::n;
using stream::ViewRun;

constexpr std::int64_t no_tick = INT64_MAX;

stream::Event at(std::int64_t time_ms, PartitionNo partition = 0) {
    return {partition, time_ms, {n(200), n(1)}};
}

stream::AggregationPlan plan_of(std::int32_t partitions, std::int64_t lateness_ms = 0, std::int64_t delay_ms = 0) {
    auto plan = stream::simple_plan();
    plan.partitions = partitions;
    plan.lateness_ms = lateness_ms;
    plan.delay_ms = delay_ms;
    return plan;
}

struct Ticked {
    explicit Ticked(stream::AggregationPlan of)
        : plan(std::move(of)), state(stream::make_memory_store()), run(plan, *state) {
        arrivals.last_ms.assign(static_cast<std::size_t>(plan.partitions), INT64_MIN);
    }
    void add(stream::Event event, std::int64_t append_ms) {
        arrivals.on_records(event.partition, append_ms);
        log.push_back(std::move(event));
        REQUIRE(run.feed(log, log.size() - 1, log.size()));
    }
    void tick(std::int64_t append_ms, std::int64_t idle_ms = -1) {
        tick_view(*run.view, plan, arrivals, idle_ms, append_ms);
    }
    std::int64_t due(std::int64_t idle_ms = -1) const { return tick_due_ms(*run.view, plan, arrivals, idle_ms); }
    std::int64_t watermark(PartitionNo p) const { return run.view->watermark_ms(p); }

    stream::AggregationPlan plan;
    std::unique_ptr<stream::StateStore> state;
    ViewRun run;
    Arrivals arrivals;
    std::vector<stream::Event> log;
};

}  // namespace

TEST_CASE("tick: a partition without a record takes the least watermark of the others, 30 s after the first record") {
    Ticked view(plan_of(3));
    CHECK(view.due() == no_tick);
    view.add(at(5'500, 0), 1'000'000);
    view.add(at(9'000, 1), 1'020'000);
    CHECK(view.due() == 1'030'000);
    view.tick(1'029'999);
    CHECK(view.watermark(2) == INT64_MIN);
    view.tick(1'030'000);
    CHECK(view.watermark(2) == 5'500);
    CHECK(view.run.view->least_watermark_ms() == 5'500);
    // Partitions with records are left alone.
    CHECK(view.watermark(0) == 5'500);
    CHECK(view.watermark(1) == 9'000);
    // From here on it holds nobody back for long: the next tick is due when the others have passed a boundary.
    CHECK(view.due() == no_tick);  // partition 0 has not passed 6,000
    view.add(at(6'000, 0), 1'031'000);
    CHECK(view.due() == 1'030'000);
    view.tick(1'031'000);
    CHECK(view.watermark(2) == 6'000);
}

TEST_CASE("tick: its first record ends that a partition follows the others; older than its watermark it is late") {
    Ticked view(plan_of(2));
    view.add(at(5'500, 0), 0);
    view.tick(30'000);
    view.add(at(900, 1), 30'001);
    CHECK(view.run.view->counts().late == 1);
    CHECK(view.watermark(1) == 5'500);
    view.add(at(8'000, 0), 30'002);
    view.tick(99'000);
    CHECK(view.watermark(1) == 5'500);
}

TEST_CASE("tick: without a record in the view, or before 30 s, nothing moves") {
    Ticked view(plan_of(2));
    view.tick(1'000'000, 0);
    CHECK(view.watermark(0) == INT64_MIN);
    CHECK(view.watermark(1) == INT64_MIN);
    CHECK(view.due(0) == no_tick);
}

TEST_CASE("S7: an idle partition's watermark goes on with append time, its lag kept") {
    Ticked view(plan_of(1, 0, 300));
    view.add(at(5'500), 1'000'000);
    CHECK(view.watermark(0) == 5'200);
    view.tick(1'009'999, 10'000);
    CHECK(view.watermark(0) == 5'200);
    // 10 s of quiet are free; what is beyond them moves the watermark.
    view.tick(1'010'250, 10'000);
    CHECK(view.watermark(0) == 5'450);
    // An earlier tick does not take it back, nor does a record of an older time.
    view.tick(1'010'100, 10'000);
    CHECK(view.watermark(0) == 5'450);
    view.add(at(5'400), 1'011'000);
    CHECK(view.watermark(0) == 5'450);
    // The record ended the quiet.
    CHECK(idle_from_ms(view.arrivals, 0, 10'000) == 1'021'000);
    CHECK(idle_from_ms(view.arrivals, 0, -1) == 0);
}

TEST_CASE("S7: all partitions idle: windows close all the same") {
    Ticked view(plan_of(2));
    view.add(at(5'500, 0), 1'000'000);
    view.add(at(7'900, 1), 1'000'500);
    CHECK(view.run.view->open_groups() == 2);
    // Window 5 ends at 6,000: partition 0 must gain 500 ms after 10 s of quiet; partition 1 is beyond it.
    CHECK(view.due(10'000) == 1'010'500);
    view.tick(view.due(10'000), 10'000);
    CHECK(view.run.view->least_watermark_ms() == 6'000);
    CHECK(view.run.view->open_groups() == 1);
    // No window ends at 7,000; 8,000 closes the last one.
    CHECK(view.due(10'000) == 1'012'500);
    view.tick(1'012'500, 10'000);
    CHECK(view.run.view->least_watermark_ms() == 8'000);
    CHECK(view.run.view->open_groups() == 0);
    CHECK(view.due(10'000) == no_tick);  // nothing open: no ticks
}

TEST_CASE("S7: idle behind an event that was ahead of its time, a partition waits for that and never gets ahead") {
    constexpr std::int64_t now_ms = 1'000'000, ahead_ms = 3'600'000, idle_ms = 10'000;
    Ticked view(plan_of(1, 0, 300));
    view.add(at(now_ms + ahead_ms), now_ms);
    for (const std::int64_t append_ms : {now_ms + 2 * idle_ms, now_ms + ahead_ms}) {
        view.tick(append_ms, idle_ms);
        CHECK(view.watermark(0) == now_ms + ahead_ms - 300);
    }
    // Its window's end, and DELAY.
    const std::int64_t due_ms = now_ms + ahead_ms + 1'300;
    CHECK(view.due(idle_ms) == due_ms);
    view.tick(due_ms - 1, idle_ms);
    CHECK(view.run.view->open_groups() == 1);
    view.tick(due_ms, idle_ms);
    CHECK(view.run.view->open_groups() == 0);
    CHECK(view.watermark(0) == due_ms - 300);
    view.add(at(due_ms), due_ms);
    CHECK(view.run.view->counts().late == 0);
}

TEST_CASE("S7: a leap of append time is no silence") {
    constexpr std::int64_t day_ms = 86'400'000, idle_ms = 10'000;
    Ticked view(plan_of(2));
    view.add(at(5'500, 0), 1'000'000);
    view.add(at(5'600, 1), 1'000'000);
    view.arrivals.leaps =
        log::followed({{500'000, 100}, {1'004'000 + day_ms, day_ms}, {2'000'000 + 3 * day_ms, day_ms}}, INT64_MAX);
    view.add(at(5'700, 1), 1'005'000 + day_ms);  // behind the leap: of it only the first partition's silence knows
    view.tick(1'009'999 + day_ms, idle_ms);
    CHECK(view.watermark(0) == 5'500);
    CHECK(idle_from_ms(view.arrivals, 0, idle_ms) == 1'010'000 + day_ms);
    CHECK(idle_from_ms(view.arrivals, 1, idle_ms) == 1'015'000 + day_ms);
    // A second's window ends at 6,000.
    CHECK(view.due(idle_ms) == 1'015'300 + day_ms);
    view.tick(1'015'299 + day_ms, idle_ms);
    CHECK(view.run.view->open_groups() == 1);
    view.tick(1'015'300 + day_ms, idle_ms);
    CHECK(view.run.view->open_groups() == 0);
    CHECK(view.watermark(0) == 10'800);
    CHECK(view.watermark(1) == 6'000);
}

TEST_CASE("tick: due at the end of a window and again at end plus lateness") {
    Ticked view(plan_of(1, 2'300));
    view.add(at(5'500), 1'000'000);
    CHECK(view.due(0) == 1'000'500);  // 6,000: window 5 is final
    view.tick(1'000'500, 0);
    CHECK(view.due(0) == 1'002'800);  // 8,300: its state goes
    CHECK(view.run.view->open_groups() == 1);
    view.tick(1'002'800, 0);
    CHECK(view.run.view->open_groups() == 0);
    CHECK(view.watermark(0) == 8'300);
    CHECK(view.due(0) == no_tick);
}

TEST_CASE("tick: a quiet stream has two for each window, however long LATENESS is") {
    constexpr std::int64_t week_ms = 7 * 86'400'000, now_ms = 1'000'000;
    Ticked view(plan_of(1, week_ms));
    view.add(at(5'500), now_ms);
    view.add(at(20'100), now_ms);
    std::vector<std::int64_t> ticks;
    for (std::int64_t due = view.due(0); due != no_tick && ticks.size() < 10; due = view.due(0)) {
        ticks.push_back(due - now_ms);
        view.tick(due, 0);
    }
    // Window 5 is final already; window 20 ends at 21,000. Then the state of each goes.
    CHECK(ticks == std::vector<std::int64_t>{900, week_ms - 14'100, week_ms + 900});
    CHECK(view.run.view->open_groups() == 0);
}

TEST_CASE("tick: KEEP removes windows that ended longer ago than it keeps, once there are some") {
    auto plan = plan_of(2, stream::never_late_ms);
    plan.keep_ms = 60'000;
    Ticked view(plan);
    view.add(at(5'500, 0), 1'000'000);
    view.add(at(6'500, 1), 1'000'000);
    CHECK(view.due() == no_tick);
    view.add(at(90'000, 0), 1'000'100);
    view.add(at(66'000, 1), 1'000'200);
    CHECK(view.due() == no_tick);  // the first window ended exactly so long ago
    view.add(at(66'001, 1), 1'000'300);
    CHECK(view.due() == 1'000'300);
    view.tick(1'000'300);
    CHECK(view.run.view->removed_before_ms() == 6'000);
    CHECK(view.due() == no_tick);
    view.add(at(5'999, 0), 1'000'400);
    CHECK(view.run.view->counts().late == 1);
    view.add(at(6'000, 0), 1'000'500);
    CHECK(view.run.view->counts().late == 1);
    view.add(at(67'000, 1), 1'000'600);
    view.tick(1'000'600);
    CHECK(view.run.view->removed_before_ms() == 6'000);
    view.add(at(67'001, 1), 1'000'700);
    view.tick(1'000'700);
    CHECK(view.run.view->removed_before_ms() == 7'000);
}

TEST_CASE("tick: KEEP goes on in a quiet stream whose partitions become idle") {
    auto plan = plan_of(1, stream::never_late_ms);
    plan.keep_ms = 60'000;
    Ticked view(plan);
    view.add(at(5'500), 1'000'000);
    std::vector<std::int64_t> ticks;
    for (std::int64_t due = view.due(0); due != no_tick && ticks.size() < 10; due = view.due(0)) {
        ticks.push_back(due - 1'000'000);
        view.tick(due, 0);
    }
    CHECK(ticks == std::vector<std::int64_t>{500, 60'501});  // it is final; its rows go
    CHECK(view.run.view->open_groups() == 0);
}

TEST_CASE("tick: without IDLE AFTER a partition that waits for records makes no tick useful") {
    Ticked view(plan_of(2));
    view.add(at(5'500, 0), 0);
    view.add(at(9'000, 1), 0);
    CHECK(view.due() == no_tick);
}

TEST_CASE("tick: times at the ends of the range neither overflow nor go back") {
    Ticked view(plan_of(2, 0, 1'000));
    view.add(at(INT64_MAX - 10, 0), INT64_MAX - 5);
    view.add(at(INT64_MIN + 10, 1), INT64_MAX - 5);
    (void)view.due(INT64_MAX);
    (void)view.due(0);
    view.tick(INT64_MAX, 0);
    view.tick(INT64_MIN + 1, 0);
    CHECK(view.watermark(0) >= INT64_MAX - 1'010);
}

TEST_CASE("FLUSH: every watermark goes to the highest event time seen minus DELAY, used partition or not") {
    Ticked view(plan_of(3, 0, 500));
    flush_view(*view.run.view, view.plan);
    CHECK(view.watermark(0) == INT64_MIN);
    view.add(at(5'500, 0), 0);
    view.add(at(9'400, 1), 0);
    flush_view(*view.run.view, view.plan);
    for (PartitionNo p = 0; p < 3; p++)
        CHECK(view.watermark(p) == 8'900);
    CHECK(view.run.view->open_groups() == 1);  // the window of 9,400
    view.add(at(5'600, 0), 0);
    CHECK(view.run.view->counts().late == 1);
}

}  // namespace weir::apply

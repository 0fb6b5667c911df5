#include "apply/flow_costs.h"

#include "support/sim_clock.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>

namespace weir::apply {
namespace {

constexpr ObjectId costly_stream{ShardId(0), LogIndex(1)}, outer_flow{ShardId(0), LogIndex(2)},
    inner_flow{ShardId(0), LogIndex(3)};

struct CostsBench {
    void work(std::int64_t ms) {
        clock.advance_ms(ms);
        cpu_us += ms * 1000;
    }
    // Applies one entry, whose flow works and then waits for the disk.
    void apply(std::uint64_t events, std::int64_t work_ms, std::int64_t stall_ms = 0) {
        costs.note_events(costly_stream, LogIndex(++entries), events);
        const FlowCosts::Scope timing(costs, {outer_flow, costly_stream});
        work(work_ms);
        clock.advance_ms(stall_ms);
    }
    log::EventCost published() {
        costs.publish();
        return costs.event_costs()->at(costly_stream);
    }

    os::SimClock clock;
    std::int64_t cpu_us = 0, readings = 0;
    std::uint64_t entries = 0;
    FlowCosts costs{clock, [this] {
                        readings++;
                        return cpu_us;
                    }};
};

}  // namespace

TEST_CASE("flow costs: a stall of the disk is nobody's cost, and old costs fade") {
    CostsBench b;
    b.apply(10, 100, 5000);
    CHECK(b.published().event_ns == 10e6);
    CHECK(b.published().entry_ns == 100e6);
    b.clock.advance_ms(10'000);
    b.apply(10, 0);
    CHECK(b.published().event_ns < 0.1e6);
}

TEST_CASE("flow costs: they are measured from the start for a new flow, and a pause forgets none") {
    CostsBench b;
    b.apply(20'000, 100);
    CHECK(b.published().is_sure());
    b.costs.measure_again(costly_stream);
    CHECK(b.published().measured_events == 0);
    b.apply(1, 5);
    CHECK(b.published().measured_events == 1);
    CHECK(b.published().event_ns == 5e6);
    b.apply(99, 495);
    CHECK(b.published().is_sure());
    b.clock.advance_ms(86'400'000);
    CHECK(b.published().event_ns == 5e6);
}

TEST_CASE("flow costs: a reader's time is not its source's, and shares end with the work") {
    CostsBench b;
    {
        const FlowCosts::Scope source(b.costs, {outer_flow, costly_stream});
        b.work(100);
        const FlowCosts::Scope reader(b.costs, {inner_flow, costly_stream});
        b.work(700);
    }
    CHECK_FALSE(b.costs.take_shares());
    b.work(200);
    CHECK(b.costs.take_shares() == FlowCosts::Shares{{outer_flow, 0.1}, {inner_flow, 0.7}});
    b.work(1000);
    CHECK(b.costs.take_shares() == FlowCosts::Shares());
    b.work(1000);
    CHECK_FALSE(b.costs.take_shares());
}

TEST_CASE("flow costs: a share includes the wait for a core, but not a long stall") {
    CostsBench b;
    b.apply(1, 250, 750);
    CHECK(b.costs.take_shares() == FlowCosts::Shares{{outer_flow, 1.0}});
    b.apply(1, 5, 995);
    CHECK(b.costs.take_shares() == FlowCosts::Shares{{outer_flow, 0.04}});
}

TEST_CASE("flow costs: light flows read the CPU clock at most twenty times a second") {
    CostsBench b;
    for (int i = 0; i < 1000; i++) {
        b.apply(1, 0);
        b.work(1);
    }
    CHECK(b.readings <= 20);
}

TEST_CASE("flow costs: the pages of a large commit outlast a small one, and then fade") {
    CostsBench b;
    const auto commit = [&b](std::uint64_t missed_pages) {
        b.apply(10, 100);
        b.costs.note_cache_misses(costly_stream, missed_pages);
        return b.published().scattered_ns;
    };
    CHECK(commit(0) == 0);
    const double large_ns = commit(100'000);
    CHECK((large_ns == 2e9 && commit(10) > large_ns / 2));
    for (int i = 0; i < 30; ++i)
        (void)commit(0);
    CHECK(commit(0) < large_ns / 100);
}

}  // namespace weir::apply

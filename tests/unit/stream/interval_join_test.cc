// The join of two streams: each rule by example, then random logs against two nested loops.
#include "stream/interval_join.h"

#include "base/prng.h"
#include "support/memory_store.h"
#include "unit/stream/tumble_fixture.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <vector>

namespace weir::stream {
namespace {

// Equal `status`, the right event from 5 before to 10 after. A row is the two `bytes`, which name the events.
IntervalJoinPlan join_plan(bool is_left_join, std::int32_t partitions = 1) {
    IntervalJoinPlan plan;
    for (IntervalJoinPlan::Side& side : plan.sides) {
        side = {events_schema(), {{0, ""}}};
        side.schema.partitions = partitions;
        side.schema.delay_ms = 0;
    }
    plan.lower_ms = -5;
    plan.upper_ms = 10;
    plan.is_left_join = is_left_join;
    plan.lateness_ms = 20;
    plan.joined =
        store::make_schema({{"l", ColumnType::integer}, {"path", ColumnType::text}, {"r", ColumnType::integer}});
    plan.columns = {{left_side, 1}, {left_side, 3}, {right_side, 1}};
    return plan;
}

struct JoinRun {
    explicit JoinRun(IntervalJoinPlan planned) : plan(std::move(planned)) { open(); }

    void open() {
        join.reset();
        drafts = std::make_unique<StateDrafts>(*state);
        plan.drafts = drafts.get();
        join = open_interval_join(plan, *drafts, "j/").value();
    }
    void restart() {
        StateChanges changes(drafts.get());
        REQUIRE(join->collect_checkpoint(changes));
        REQUIRE(state->commit_after(drafts->seal(), changes.take_rest()));
        open();
    }

    Status on_joined(const JoinedRows& joined) {
        for (const std::uint32_t row : joined.rows) {
            const auto& columns = joined.columns->columns;
            const std::string left = std::to_string(columns[0].number[row]);
            if (joined.left[row].envelope != left + "@" + std::to_string(joined.left[row].partition))
                return Error{Errc::corrupt, "another event's envelope"};
            rows.push_back(left + "-" + (columns[2].present[row] != 0 ? std::to_string(columns[2].number[row]) : "?"));
        }
        return {};
    }

    // Events of one partition as one entry. Answers the rows that it wrote.
    std::string send(std::size_t side, const std::vector<Event>& events) {
        const std::size_t before = rows.size();
        const OnJoined collect = [this](const JoinedRows& joined) { return on_joined(joined); };
        const PartitionNo partition = events.empty() ? 0 : events[0].partition;
        record::ColumnBatch batch;
        batch.reset(events_schema());
        std::vector<std::uint32_t> all;
        for (const Event& event : events) {
            all.push_back(static_cast<std::uint32_t>(batch.rows));
            store::add_row(events_schema(), batch, event.values);
            batch.event_time_ms.back() = event.time_ms;
        }
        const auto envelope = [&](std::size_t i, std::string& out) {
            out += std::to_string(events[i].values[1].integer) + "@" + std::to_string(partition);
        };
        const auto on_over_limit = [&](std::size_t i) -> Status {
            rows.push_back(std::to_string(events[i].values[1].integer) + "!");
            return {};
        };
        REQUIRE(join->process({side, {partition, offset, &batch, all, 0}, envelope, on_over_limit}, late, collect));
        offset += static_cast<std::int64_t>(events.size());
        had = join->end_entry(collect).value();
        std::string written;
        for (std::size_t i = before; i < rows.size(); ++i)
            written += (written.empty() ? "" : " ") + rows[i];
        return written;
    }

    IntervalJoinPlan plan;
    std::unique_ptr<StateStore> state = make_memory_store();
    std::unique_ptr<StateDrafts> drafts;
    std::unique_ptr<EventOperator> join;
    std::int64_t offset = 0;
    std::vector<LateRow> late;
    std::vector<std::string> rows;
    std::string had;
};

TEST_CASE("interval join: a pair is written when its second event arrives, and both bounds are included") {
    JoinRun run(join_plan(false));
    CHECK(run.send(right_side, {at(94, 7, 1), at(95, 7, 2), at(100, 8, 3)}).empty());
    CHECK(run.send(left_side, {at(100, 7, 4)}) == "4-2");
    CHECK(run.send(right_side, {at(110, 7, 5), at(111, 7, 6)}) == "4-5");
}

TEST_CASE("interval join: an unmatched event is written beyond its last partner plus the lateness, in order of time") {
    JoinRun run(join_plan(true));
    run.send(left_side, {at(101, 7, 1), at(100, 8, 2), at(100, 9, 3), {0, 100, {Value::null(), n(4)}}});
    CHECK(run.join->watermarks(right_side).next_close_ms() == 131);
    CHECK(run.send(right_side, {at(130, 1, 5), {0, 110, {Value::null(), n(6)}}, at(110, 9, 7)}) == "3-7");
    run.join->watermarks(right_side).raise_watermark(0, 132);
    CHECK(run.send(left_side, {}) == "2-? 4-? 1-?");
    CHECK(run.join->counts().unmatched == 3);
}

TEST_CASE("interval join: a key from an expression meets an equal number of a column") {
    IntervalJoinPlan plan = join_plan(false);
    plan.sides[right_side].keys = {{-1, "status / 2.0"}};
    JoinRun run(plan);
    run.send(left_side, {at(100, 7, 1)});
    CHECK(run.send(right_side, {at(100, 14, 2), at(100, 15, 3)}) == "1-2");
}

// limit: Derived streams and tables: partners that an event finds
TEST_CASE("interval join: an event with too many partners takes no part") {
    IntervalJoinPlan plan = join_plan(true);
    plan.partners_max = 2;
    JoinRun run(plan);
    run.send(right_side, {at(100, 7, 1), at(101, 7, 2), at(102, 7, 3)});
    CHECK(run.send(left_side, {at(100, 7, 4), at(106, 7, 5)}) == "4! 5-2 5-3");
    CHECK(run.send(right_side, {at(1000, 1, 6)}).empty());
}

// limit: Derived streams and tables: events that wait in a join
TEST_CASE("interval join: at a limit the oldest are forgotten, and their possible partners are late") {
    IntervalJoinPlan plan = join_plan(true);
    plan.waiting_max = 2;
    JoinRun run(plan);
    CHECK(run.send(left_side, {at(100, 7, 1), at(105, 7, 2), at(106, 8, 3)}) == "1-?");
    CHECK(run.had == "2 waiting events");
    run.restart();
    CHECK(run.send(right_side, {at(110, 7, 4), at(111, 7, 5)}) == "2-5");
    CHECK(run.late.size() == 1);
}

// With the condition of the random test.
std::vector<std::string> join_by_loops(const IntervalJoinPlan& plan, const std::array<std::vector<Event>, 2>& taken) {
    std::vector<std::string> rows;
    for (const Event& left : taken[left_side]) {
        const std::size_t before = rows.size();
        const std::string name = std::to_string(left.values[1].integer);
        for (const Event& right : taken[right_side]) {
            const std::int64_t after_ms = right.time_ms - left.time_ms;
            if (left.values[0].integer == right.values[0].integer && after_ms >= plan.lower_ms &&
                after_ms <= plan.upper_ms && (left.values[1].integer + right.values[1].integer) % 3 != 0)
                rows.push_back(name + "-" + std::to_string(right.values[1].integer));
        }
        if (plan.is_left_join && rows.size() == before) rows.push_back(name + "-?");
    }
    std::ranges::sort(rows);
    return rows;
}

TEST_CASE("interval join: random logs equal two loops, whichever side runs ahead, through spills and restarts") {
    for (std::uint64_t seed = 0; seed < 12; ++seed) {
        INFO(seed);
        Prng prng(seed);
        IntervalJoinPlan plan = join_plan(seed % 2 == 0, 2);
        plan.condition_sql = "(l + r) % 3 <> 0";
        if (seed % 4 < 2) plan.cache_bytes = 2000;
        JoinRun run(plan);
        std::array<std::vector<Event>, 2> taken;
        std::array<std::array<std::int64_t, 2>, 2> highest{};
        std::array<std::int64_t, 2> sent{};
        std::size_t late = 0;
        while (sent[left_side] < 200 || sent[right_side] < 200) {
            // One stream first, the other first, or side by side.
            std::size_t side = seed % 3 == 2 ? prng.below(2) : seed % 3;
            if (sent[side] >= 200) side = 1 - side;
            const std::size_t partition = prng.below(2);
            std::vector<Event> events;
            for (std::uint64_t count = 1 + prng.below(12); count > 0; --count) {
                const std::int64_t time_ms = 100 + 2 * sent[side] - static_cast<std::int64_t>(prng.below(30));
                events.push_back(at(time_ms, static_cast<std::int64_t>(prng.below(5)), sent[side]++,
                                    static_cast<PartitionNo>(partition)));
                if (time_ms + plan.lateness_ms < highest[side][partition]) {
                    ++late;
                } else {
                    taken[side].push_back(events.back());
                }
                highest[side][partition] = std::max(highest[side][partition], time_ms);
            }
            run.send(side, events);
            if (prng.chance(0.2)) REQUIRE(run.join->spill(*run.drafts));
            if (prng.chance(0.1)) run.restart();
        }
        for (const std::size_t side : {left_side, right_side}) {
            run.join->watermarks(side).raise_watermark(0, 10'000);
            run.join->watermarks(side).raise_watermark(1, 10'000);
        }
        run.send(left_side, {});
        std::ranges::sort(run.rows);
        CHECK(run.rows == join_by_loops(plan, taken));
        CHECK(run.join->counts().late == late);
        CHECK(run.join->waiting() == 0);
    }
}

}  // namespace
}  // namespace weir::stream

// Sessions: each rule by example, then random logs against a computation that sorts all events.
#include "base/prng.h"
#include "support/memory_store.h"
#include "unit/stream/restarts.h"
#include "unit/stream/tumble_fixture.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

namespace weir::stream {
namespace {

// window_start, window_end, status | count(*), sum(bytes); a gap of 10 ms.
AggregationPlan session_plan(std::int64_t lateness_ms = never_late_ms) {
    AggregationPlan plan = simple_plan();
    plan.keys.insert(plan.keys.begin() + 1, {GroupTerm::Kind::window_end, {}});
    plan.windows.size = 1;
    plan.session_gap_ms = 10;
    plan.exact_sums = true;
    plan.lateness_ms = lateness_ms;
    return plan;
}

struct SessionView {
    explicit SessionView(const AggregationPlan& plan) : run(plan, *state) {}

    // As one entry; answers the rows.
    std::string send(const std::vector<Event>& events) {
        log.insert(log.end(), events.begin(), events.end());
        REQUIRE(run.feed(log, log.size() - events.size(), log.size()));
        had = run.view->fit().value();
        return run.finish().rows();
    }

    std::unique_ptr<StateStore> state = make_memory_store();
    ViewRun run;
    std::vector<Event> log;
    std::string had;
};

TEST_CASE("sessions: events at most the gap apart belong together, within their group") {
    SessionView view(session_plan());
    CHECK(view.send({at(100), at(110), at(121), at(105, 404)}) ==
          "100,120,200,2,2 | 105,115,404,1,1 | 121,131,200,1,1");
}

TEST_CASE("sessions: when a start moves or sessions merge, the old rows are gone") {
    SessionView view(session_plan());
    view.send({at(100), at(120), at(140)});
    CHECK(view.send({at(110), at(130)}) == "100,150,200,5,5");
    CHECK(view.send({at(90)}) == "90,150,200,6,6");
    CHECK(view.run.view->open_groups() == 1);
}

TEST_CASE("sessions: a row that is merged away is deleted although it was never taken") {
    SessionView view(session_plan());
    const std::vector<Event> log{at(100), at(95)};
    REQUIRE(view.run.feed(log, 0, 1));
    REQUIRE(view.run.feed(log, 1, 2));
    view.run.take_rows();
    CHECK(view.run.history() == "95,110,200,2,2 | gone");
}

TEST_CASE("sessions: an event is late by its own time, and a session closes beyond its end plus the lateness") {
    AggregationPlan plan = session_plan(5);
    plan.emit = Emit::final_rows;
    SessionView view(plan);
    CHECK(view.send({at(100), at(115, 404)}).empty());
    CHECK(view.run.view->next_close_ms() == 116);
    CHECK(view.send({at(110), at(109)}).empty());
    CHECK(view.run.seen.counts.late == 1);
    CHECK(view.send({at(125, 404)}).empty());
    CHECK(view.send({at(126, 404)}) == "100,120,200,2,2");
    CHECK(view.run.history() == "100,120,200,2,2");
}

TEST_CASE("sessions: at a limit the oldest close, and events that might reach them are late") {
    AggregationPlan plan = session_plan();
    plan.groups_max = 2;
    SessionView view(plan);
    view.send({at(100, 1), at(105, 2)});
    view.send({at(108, 1), at(200, 3)});
    CHECK(view.had == "2 open sessions");
    CHECK(view.send({at(115, 2), at(116, 1)}) == "100,126,1,3,3 | 105,115,2,1,1 | 200,210,3,1,1");
    CHECK(view.run.seen.counts.late == 1);
}

TEST_CASE("sessions: KEEP removes a row by its end, also of a closed session") {
    for (const std::int64_t lateness_ms : {std::int64_t{0}, never_late_ms}) {
        AggregationPlan plan = session_plan(lateness_ms);
        plan.keep_ms = 100;
        SessionView view(plan);
        view.send({at(100, 1), at(101, 2), at(110, 1), at(300, 3)});
        view.run.view->remove_before(111);
        CHECK(view.send({}) == "100,120,1,2,2 | 300,310,3,1,1");
        CHECK(view.run.view->rows_from_ms() == 119);
        CHECK(view.send({at(111, 2)}) == "100,120,1,2,2 | 300,310,3,1,1");
    }
}

TEST_CASE("sessions: one entry that closes more than memory holds spills on the way") {
    AggregationPlan plan = session_plan(0);
    plan.emit = Emit::final_rows;
    plan.cache_bytes = 40'000;
    SessionView view(plan);
    std::vector<Event> events;
    for (std::int64_t key = 0; key < 3000; ++key)
        events.push_back(at(100, key));
    view.send(events);
    view.run.spill();
    view.run.view->raise_watermark(0, 1000);
    REQUIRE(view.run.view->fit());
    CHECK(view.run.view->dirty_bytes() < 2 * plan.cache_bytes);
    CHECK(view.run.finish().table.size() == events.size());
    CHECK(view.run.view->state_bytes() == 0);
}

// The rows of session_plan() with count(DISTINCT bytes) and last(bytes).
std::string sessions_by_sorting(const AggregationPlan& plan, const std::vector<Event>& events, std::uint64_t& late) {
    std::vector<std::int64_t> highest(static_cast<std::size_t>(plan.partitions), -1'000'000);
    std::map<std::int64_t, std::vector<std::tuple<std::int64_t, PartitionNo, std::size_t>>> groups;
    for (std::size_t i = 0; i < events.size(); ++i) {
        const Event& event = events[i];
        std::int64_t& seen_ms = highest[static_cast<std::size_t>(event.partition)];
        const bool is_late = seen_ms - plan.delay_ms - event.time_ms > plan.lateness_ms;
        late += is_late ? 1 : 0;
        if (!is_late) groups[event.values[0].integer].emplace_back(event.time_ms, event.partition, i);
        seen_ms = std::max(seen_ms, event.time_ms);
    }
    std::map<std::pair<std::int64_t, std::int64_t>, std::string> rows;
    for (auto& [status, members] : groups) {
        std::ranges::sort(members);
        for (std::size_t first = 0, next = 0; first < members.size(); first = next) {
            std::int64_t end_ms = std::get<0>(members[first]), sum = 0, last = 0;
            std::set<std::int64_t> values;
            for (; next < members.size() && std::get<0>(members[next]) <= end_ms; ++next) {
                end_ms = std::get<0>(members[next]) + plan.session_gap_ms;
                last = events[std::get<2>(members[next])].values[1].integer;
                sum += last;
                values.insert(last);
            }
            const bool is_closed = std::ranges::min(highest) - plan.delay_ms - end_ms > plan.lateness_ms;
            if (plan.emit == Emit::final_rows && !is_closed) continue;
            std::string& row = rows[{std::get<0>(members[first]), status}];
            for (const std::int64_t value :
                 {std::get<0>(members[first]), end_ms, status, static_cast<std::int64_t>(next - first), sum,
                  static_cast<std::int64_t>(values.size()), last})
                row += (row.empty() ? "" : ",") + std::to_string(value);
        }
    }
    std::string all;
    for (const auto& row : rows)
        all += (all.empty() ? "" : " | ") + row.second;
    return all;
}

TEST_CASE("sessions: random logs equal a sort of all events, through spills, checkpoints and power cuts") {
    int restarts = 0;
    for (std::uint64_t seed = 0; seed < 24; ++seed) {
        INFO(seed);
        Prng prng(seed);
        AggregationPlan plan = session_plan(seed % 3 == 0 ? never_late_ms : 30);
        plan.emit = seed % 3 == 1 ? Emit::final_rows : Emit::changes;
        plan.partitions = seed % 2 == 0 ? 1 : 3;
        plan.delay_ms = 8;
        if (seed % 4 < 2) plan.cache_bytes = 2000;
        plan.aggregates.push_back({Aggregate::count_distinct, {1, ""}});
        plan.aggregates.push_back({Aggregate::last, {1, ""}});
        Log log;
        const auto below = [&prng](std::int64_t bound) {
            return static_cast<std::int64_t>(prng.below(static_cast<std::uint64_t>(bound)));
        };
        for (std::int64_t i = 0; i < 400; ++i) {
            const std::int64_t time_ms = 2 * i - 200 - (prng.chance(0.5) ? below(80) : 0);
            log.events.push_back(at(time_ms, below(3), below(12), static_cast<PartitionNo>(below(plan.partitions))));
        }
        std::uint64_t late = 0;
        const Seen seen = run_with_restarts(plan, log, seed, restarts);
        CHECK(seen.rows() == sessions_by_sorting(plan, log.events, late));
        CHECK(seen.counts.late == late);
    }
    CHECK(restarts > 5);
}

// What a replica shows after an entry, and what its limits go by.
std::string shown_sessions(ViewRun& run) {
    const std::string had = run.view->fit().value();
    std::string order;
    REQUIRE(run.view->take_dirty_rows(
        [&](std::string_view key, const std::vector<store::Value>& row) {
            order += key;
            std::string& text = run.seen.table[std::string(key)] = "";
            for (const store::Value& value : row)
                append_all(text, value.integer, ",");
            return Status();
        },
        [&](std::string_view key) {
            if (run.seen.table.erase(std::string(key)) > 0) order += key;
            return Status();
        }));
    return concat(had, "|", order, "|", run.seen.rows(), "|", run.view->open_groups(), "|", run.view->distinct_values(),
                  "|", run.view->state_bytes(), "|", run.view->counts().late);
}

TEST_CASE("sessions: no row, order or limit depends on how an entry is cut into batches") {
    std::set<std::uint64_t> id_differences;
    for (std::uint64_t seed = 0; seed < 24; ++seed) {
        INFO(seed);
        Prng prng(seed);
        AggregationPlan plan = session_plan(seed % 3 == 0 ? never_late_ms : 30);
        plan.emit = seed % 3 == 1 ? Emit::final_rows : Emit::changes;
        plan.aggregates.push_back({Aggregate::count_distinct, {1, ""}});
        plan.keep_ms = 100;
        if (seed % 4 == 0) plan.groups_max = 8;
        if (seed % 4 == 1) plan.distinct_max = 30;
        if (seed % 4 == 2) plan.state_bytes_max = 3000;
        const auto below = [&prng](std::uint64_t bound) { return static_cast<std::int64_t>(prng.below(bound)); };
        SessionView whole(plan), cut(plan);
        std::vector<Event> log;
        for (std::int64_t entry = 0; entry < 12; ++entry) {
            const std::size_t begin = log.size();
            for (std::size_t i = 0; i < events_per_entry; ++i)
                log.push_back(at(40 * entry + 4 * below(16), below(6), below(5)));
            REQUIRE(whole.run.feed(log, begin, log.size()));
            for (std::size_t from = begin, to = 0; from < log.size(); from = to) {
                to = std::min(from + 1 + prng.below(3), log.size());
                REQUIRE(cut.run.feed(log, from, to));
            }
            whole.run.view->remove_before(40 * entry - plan.keep_ms);
            cut.run.view->remove_before(40 * entry - plan.keep_ms);
            REQUIRE(shown_sessions(whole.run) == shown_sessions(cut.run));
        }
        id_differences.insert(whole.run.view->groups_created() - cut.run.view->groups_created());
    }
    CHECK(id_differences.size() > 1);  // the two did number their sessions differently
}

}  // namespace
}  // namespace weir::stream

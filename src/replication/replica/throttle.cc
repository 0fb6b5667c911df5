#include "replica/throttle.h"

#include "base/check.h"

#include <algorithm>
#include <atomic>
#include <tuple>
#include <utility>

namespace weir::replica {
namespace {

constexpr double rate_window_us = 4'000'000;     // longer than the pause between two row commits
constexpr std::uint64_t large_part_divisor = 4;  // a part is large if it has at least 1/4 of the largest part's work
constexpr std::int64_t import_us_min = 500'000;  // a shorter backlog soon brings a measurement

}  // namespace

// The raft loop writes the outcome and then calls arrive(). The throttle only calls arrive().
struct Throttle::Answer {
    Done done;
    IngestOutcome outcome;
    std::atomic<int> missing{2};

    void arrive() {
        if (missing.fetch_sub(1) == 1) done(std::move(outcome));
    }
};

Throttle::Totals Throttle::count(Totals before, const Load& load, Part& part) const {
    if (std::exchange(part.last_entry, load.index) != load.index) part.last_entry_events = 0;
    double ns = 0;
    if (const auto found = costs_->find(load.stream); found != costs_->end()) {
        // It is not known whether a flow's cost is per event or per entry, so an entry counts with the higher cost.
        const auto entry_ns = [&cost = found->second](std::uint64_t events) {
            return events == 0 ? 0 : std::max(cost.entry_ns, cost.event_ns * static_cast<double>(events));
        };
        ns = entry_ns(part.last_entry_events + load.events) - entry_ns(part.last_entry_events);
    }
    const auto measured_ns = static_cast<std::uint64_t>(std::min(ns, 1e13));
    part.last_entry_events += load.events;
    part.events += load.events;
    part.work += load.work + measured_ns;
    return {before.bytes + load.bytes, before.work + load.work + measured_ns, before.measured_ns + measured_ns};
}

std::uint64_t Throttle::measured_events(ObjectId stream) const {
    if (expected_views_.contains(stream)) return 0;
    const auto found = costs_->find(stream);
    return found == costs_->end() ? log::EventCost::sure_events : found->second.measured_events;
}

bool Throttle::is_large(const Part& part) const {
    return part.work >= largest_work_ / large_part_divisor;
}

bool Throttle::should_hold(const Load& load) const {
    const auto found = parts_.find(load.stream);
    return found != parts_.end() && (needs_measurement(load, found->second) || causes_long_backlog(load));
}

bool Throttle::needs_measurement(const Load& load, const Part& part) const {
    if (knows_cost(load.stream) || part.events <= measured_events(load.stream)) return false;
    const bool is_behind_import = !is_large(part) && (!knows_cost(largest_stream_) || backlog_us() > import_us_min);
    return part.events + load.events > (is_behind_import ? unmeasured_behind_import_max : unmeasured_events_max);
}

bool Throttle::causes_long_backlog(const Load& load) const {
    const auto found = parts_.find(load.stream);
    Part part = found == parts_.end() ? Part() : found->second;
    const Totals through = count(added(), load, part);
    return backlog_us_through(through) > admitted_backlog_us_max && is_large(part);
}

bool Throttle::add(const Load& load) {
    CHECK(load.work > 0);
    Part& part = parts_[load.stream];
    loads_.push_back({load, count(added(), load, part)});
    if (part.work > largest_work_) std::tie(largest_stream_, largest_work_) = std::tie(load.stream, part.work);
    return backlog_us() > backlog_us_max && is_large(part);
}

Throttle::Done Throttle::delay(Done done, std::int64_t arrived_us) {
    CHECK(!loads_.empty());
    auto answer = std::make_shared<Answer>();
    answer->done = std::move(done);
    const std::uint64_t bytes = loads_.back().load.bytes;
    const Delayed delayed{answer, applied_loads_ + loads_.size() - 1, bytes, arrived_us + delay_us_max};
    // A request that was held has less time left than those before it.
    delayed_.insert(std::ranges::upper_bound(delayed_, delayed.until_us, {}, &Delayed::until_us), delayed);
    delayed_bytes_ += bytes;
    return [answer = std::move(answer)](IngestOutcome&& outcome) {
        answer->outcome = std::move(outcome);
        answer->arrive();
    };
}

void Throttle::set_costs(std::shared_ptr<const log::EventCosts> costs) {
    if (costs == costs_) return;
    const bool had_costs = !std::exchange(costs_, std::move(costs))->empty();
    if (!had_costs && costs_->empty()) return;
    for (auto& [stream, part] : parts_)
        part = {};
    Totals through = applied_;
    for (Counted& one : loads_)
        one.through = through = count(through, one.load, parts_[one.load.stream]);
    find_largest();
}

void Throttle::find_largest() {
    largest_work_ = 0;
    for (const auto& [stream, part] : parts_)
        if (part.work > largest_work_) std::tie(largest_stream_, largest_work_) = std::tie(stream, part.work);
}

void Throttle::on_applied(LogIndex index, std::int64_t now_us) {
    const Totals before = applied_;
    const bool was_small = is_small(added());
    for (; !loads_.empty() && loads_.front().load.index <= index; loads_.pop_front()) {
        const Counted& first = loads_.front();
        const auto part = parts_.find(first.load.stream);
        CHECK(part != parts_.end());
        part->second.events -= first.load.events;
        if ((part->second.work -= first.through.work - applied_.work) == 0) parts_.erase(part);
        applied_ = first.through;
        applied_loads_++;
    }
    std::erase_if(expected_views_, [index](const auto& one) { return one.second <= index; });
    find_largest();
    const std::int64_t took_us = now_us - std::exchange(measured_us_, now_us);
    // Time in which no events were applied went to something else, such as a DELETE or a build.
    if (applied_.work == before.work || was_small) return;
    recent_work_ += static_cast<double>(applied_.work - before.work);
    recent_us_ += static_cast<double>(took_us);
    if (recent_us_ > rate_window_us) recent_work_ *= rate_window_us / std::exchange(recent_us_, rate_window_us);
}

bool Throttle::is_small(Totals through) const {
    return through.bytes - applied_.bytes <= backlog_bytes_min &&
           through.measured_ns - applied_.measured_ns <= backlog_measured_ns_min;
}

// The result is at least the measured CPU time, because the recent rate may come from cheaper work.
std::int64_t Throttle::backlog_us_through(Totals through) const {
    if (is_small(through)) return 0;
    const double cpu_us = static_cast<double>(through.measured_ns - applied_.measured_ns) / 1000;
    const auto work = static_cast<double>(through.work - applied_.work);
    const double us = recent_work_ == 0 ? 0 : work * recent_us_ / recent_work_;
    const auto cost = costs_->find(largest_stream_);
    const double allowed_work = cost == costs_->end() ? 0 : std::min(2 * cost->second.scattered_ns, scattered_work_max);
    const double counted_share = work > allowed_work ? 1 - allowed_work / work : 0;
    return static_cast<std::int64_t>(std::min(std::max(us, cpu_us) * counted_share, 1e15));
}

std::int64_t Throttle::release(std::int64_t now_us, std::uint64_t held_bytes) {
    const auto is_near = [this](const Delayed& one) {
        return one.load_number < applied_loads_ ||
               backlog_us_through(loads_[one.load_number - applied_loads_].through) <= backlog_us_max;
    };
    while (!delayed_.empty() && (delayed_.front().until_us <= now_us || delayed_.size() > delayed_max ||
                                 delayed_bytes_ + held_bytes > delayed_bytes_max || is_near(delayed_.front())))
        release_first();
    return delayed_.empty() ? INT64_MAX : delayed_.front().until_us;
}

void Throttle::release_all() {
    while (!delayed_.empty())
        release_first();
}

void Throttle::release_first() {
    const Delayed first = std::move(delayed_.front());
    delayed_.pop_front();
    delayed_bytes_ -= first.bytes;
    first.answer->arrive();
}

}  // namespace weir::replica

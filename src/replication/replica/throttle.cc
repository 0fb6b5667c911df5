#include "replica/throttle.h"

#include "base/check.h"

#include <algorithm>
#include <atomic>
#include <utility>

namespace weir::replica {
namespace {

constexpr double rate_window_us = 4'000'000;  // longer than the pause between two row commits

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

bool Throttle::add(const Load& load) {
    CHECK(load.work > 0);
    loads_.push_back(load);
    added_ = {added_.bytes + load.bytes, added_.work + load.work};
    const std::uint64_t own = work_by_stream_[load.stream] += load.work;
    // A stream with less than half of an equal share does not cause the backlog.
    return backlog_us() > backlog_us_max && 2 * own * work_by_stream_.size() >= added_.work - applied_.work;
}

Throttle::Done Throttle::delay(Done done, std::int64_t arrived_us) {
    CHECK(!loads_.empty());
    auto answer = std::make_shared<Answer>();
    answer->done = std::move(done);
    delayed_.push_back({answer, added_, loads_.back().bytes, arrived_us + delay_us_max});
    delayed_bytes_ += loads_.back().bytes;
    return [answer = std::move(answer)](IngestOutcome&& outcome) {
        answer->outcome = std::move(outcome);
        answer->arrive();
    };
}

void Throttle::on_applied(LogIndex index, std::int64_t now_us) {
    const Totals before = applied_;
    for (; !loads_.empty() && loads_.front().index <= index; loads_.pop_front()) {
        const Load& load = loads_.front();
        applied_ = {applied_.bytes + load.bytes, applied_.work + load.work};
        if ((work_by_stream_[load.stream] -= load.work) == 0) work_by_stream_.erase(load.stream);
    }
    const std::int64_t took_us = now_us - std::exchange(measured_us_, now_us);
    // Time in which no events were applied went to something else, such as a DELETE or a build.
    if (applied_.work == before.work || added_.bytes - before.bytes <= backlog_bytes_min) return;
    recent_work_ += static_cast<double>(applied_.work - before.work);
    recent_us_ += static_cast<double>(took_us);
    if (recent_us_ > rate_window_us) recent_work_ *= rate_window_us / std::exchange(recent_us_, rate_window_us);
}

std::int64_t Throttle::backlog_us_through(Totals through) const {
    if (through.bytes <= applied_.bytes + backlog_bytes_min || recent_work_ == 0) return 0;
    const double us = static_cast<double>(through.work - applied_.work) * recent_us_ / recent_work_;
    return static_cast<std::int64_t>(std::min(us, 1e15));
}

std::int64_t Throttle::release(std::int64_t now_us) {
    while (!delayed_.empty() &&
           (delayed_.front().until_us <= now_us || delayed_.size() > delayed_max ||
            delayed_bytes_ > delayed_bytes_max || backlog_us_through(delayed_.front().through) <= backlog_us_max))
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

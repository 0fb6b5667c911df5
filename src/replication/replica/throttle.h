// Bounds apply's backlog by time: it delays the answers to the senders that feed a backlog of more than two seconds.
//
// Their events are stored as soon as any others, so a delay never leads to a refusal or to an unknown outcome, and it
// holds up no other stream. The backlog's time is its estimated work at apply's recent rate. So a stall of apply delays
// nothing until that much work has piled up. Owner: the admission thread.
#pragma once

#include "base/ids.h"
#include "base/limits.h"
#include "replica/ingest.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <unordered_map>

namespace weir::replica {

class Throttle {
  public:
    static constexpr std::int64_t backlog_us_max = 2'000'000;
    static constexpr std::int64_t delay_us_max = 5'000'000;  // from a request's arrival; the doors wait for 30 s
    // Apply may put off so few bytes on purpose, and their time says nothing about its rate.
    static constexpr std::uint64_t backlog_bytes_min = 256 * limits::kib;
    // A door keeps a request's memory until it has the answer, and refuses others when that is used up.
    static constexpr std::uint64_t delayed_bytes_max = 32 * limits::mib;
    static constexpr std::size_t delayed_max = 4096;

    using Done = std::function<void(IngestOutcome&&)>;
    // What one request has added to an entry.
    struct Load {
        LogIndex index;
        ObjectId stream;
        std::uint64_t bytes = 0;
        std::uint64_t work = 0;  // in any unit that grows with apply's time
    };

    Throttle() = default;
    Throttle(const Throttle&) = delete;
    Throttle& operator=(const Throttle&) = delete;
    ~Throttle() { release_all(); }

    // Returns whether the request feeds too long a backlog.
    bool add(const Load& load);
    // Returns what to call in the place of `done`, for the request that was added last. `done` gets the outcome when
    // that has come and the delay has ended, on the thread of the later one.
    Done delay(Done done, std::int64_t arrived_us);

    void on_work_begins(std::int64_t now_us) { measured_us_ = now_us; }  // apply had nothing to do until now
    void on_applied(LogIndex index, std::int64_t now_us);
    // Ends the delays that are over. Returns when the next one is over at the latest; INT64_MAX: there is none.
    std::int64_t release(std::int64_t now_us);
    void release_all();

    bool is_delaying() const { return !delayed_.empty(); }
    std::int64_t backlog_us() const { return backlog_us_through(added_); }

  private:
    // Sums since the start.
    struct Totals {
        std::uint64_t bytes = 0, work = 0;
    };
    struct Answer;
    struct Delayed {
        std::shared_ptr<Answer> answer;
        Totals through;  // with its own load
        std::uint64_t bytes = 0;
        std::int64_t until_us = 0;
    };

    std::int64_t backlog_us_through(Totals through) const;
    void release_first();

    std::deque<Load> loads_;                                      // that are not applied
    std::unordered_map<ObjectId, std::uint64_t> work_by_stream_;  // of those
    Totals added_, applied_;
    double recent_work_ = 0, recent_us_ = 0;  // apply's rate
    std::int64_t measured_us_ = 0;
    std::deque<Delayed> delayed_;
    std::uint64_t delayed_bytes_ = 0;
};

}  // namespace weir::replica

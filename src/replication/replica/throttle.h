// Bounds apply's backlog by time, and slows only the streams that cause it.
//
//   above two seconds     their answers are delayed, but their events are stored without delay
//   above three seconds   their requests are held before they enter the log (held_requests.h), because many connections
//                         can keep the backlog growing despite delayed answers
//
// A request's work is an estimate from its size, plus what apply has measured of the flows that read its stream. The
// backlog's time is its work at apply's recent rate. So a stall of apply slows nobody until that much work has piled
// up.
//
// A view with millions of groups changes a page for almost every row, unless its row commits are large. A short backlog
// would keep them small, and so make it slower still. Therefore the backlog may be longer by what two commits spend on
// such pages (the one that runs, and the next), up to eight seconds.
//
// The cost of a new flow is unknown at first, and minutes of work can be admitted in a moment. So until enough events
// have been measured, a stream's requests are held while its backlog has more events than were measured. The number of
// measured events doubles with each row commit. A few events are always admitted. More are admitted behind another
// stream's import, because no measurement can come until that is applied.
//
// Owner: the admission thread.
#pragma once

#include "base/ids.h"
#include "base/limits.h"
#include "log/event_costs.h"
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
    static constexpr std::int64_t backlog_us_max = 2'000'000, admitted_backlog_us_max = 3'000'000;
    static constexpr std::int64_t delay_us_max = 5'000'000;  // from a request's arrival; the doors wait for 30 s
    static constexpr double scattered_work_max = 8e9;
    // Apply may defer a backlog this small on purpose, so the time that it takes says nothing about apply's rate.
    static constexpr std::uint64_t backlog_bytes_min = 256 * limits::kib, backlog_measured_ns_min = 100'000'000;
    // The backlog that a stream may have before its cost is known: always, and behind another stream's import.
    static constexpr std::uint64_t unmeasured_events_max = 8, unmeasured_behind_import_max = 256;
    // A door keeps a request's memory until it has the answer, and refuses others when that is used up.
    static constexpr std::uint64_t delayed_bytes_max = 32 * limits::mib;  // includes the held requests
    static constexpr std::size_t delayed_max = 4096;

    using Done = std::function<void(IngestOutcome&&)>;
    // What one request adds to an entry.
    struct Load {
        LogIndex index;
        ObjectId stream;
        std::uint64_t bytes = 0;
        std::uint64_t work = 0;  // estimated, roughly in nanoseconds
        std::uint64_t events = 0;
    };

    Throttle() = default;
    Throttle(const Throttle&) = delete;
    Throttle& operator=(const Throttle&) = delete;
    ~Throttle() { release_all(); }

    // Whether the request should wait before it is added. It never should if its stream has no backlog.
    bool should_hold(const Load& load) const;
    bool causes_long_backlog(const Load& load) const;  // one of the two reasons to hold it
    bool knows_cost(ObjectId stream) const { return measured_events(stream) >= log::EventCost::sure_events; }
    // Notes that `entry` defines a view over the stream. The stream's cost counts as unknown from now on, because apply
    // may take long to process the entry, and reports the unknown cost only afterwards.
    void expect_view(ObjectId stream, LogIndex entry) { expected_views_[stream] = entry; }
    // Returns whether the request feeds too long a backlog.
    bool add(const Load& load);
    // Returns what to call in the place of `done`, for the request that was added last. `done` gets the outcome when
    // that has come and the delay has ended, on the thread of the later one.
    Done delay(Done done, std::int64_t arrived_us);

    // Recomputes the backlog with the new costs. So the stream that causes a backlog is known as soon as one of its
    // requests has been applied.
    void set_costs(std::shared_ptr<const log::EventCosts> costs);
    void on_work_begins(std::int64_t now_us) { measured_us_ = now_us; }  // apply had nothing to do until now
    void on_applied(LogIndex index, std::int64_t now_us);
    // Ends the delays that are over. Returns when the next one is over at the latest; INT64_MAX: there is none.
    std::int64_t release(std::int64_t now_us, std::uint64_t held_bytes = 0);
    void release_all();

    bool is_delaying() const { return !delayed_.empty(); }
    std::int64_t backlog_us() const { return backlog_us_through(added()); }

  private:
    // Sums since the start.
    struct Totals {
        std::uint64_t bytes = 0, work = 0, measured_ns = 0;  // `work` includes `measured_ns`
    };
    struct Counted {
        Load load;
        Totals through = {};  // the totals up to and including this load
    };
    // A stream's part of the backlog.
    struct Part {
        std::uint64_t work = 0;
        std::uint64_t events = 0;
        LogIndex last_entry = {};
        std::uint64_t last_entry_events = 0;
    };
    struct Answer;
    struct Delayed {
        std::shared_ptr<Answer> answer;
        std::uint64_t load_number = 0;  // the position of the request's load among all loads, from 0
        std::uint64_t bytes = 0;
        std::int64_t until_us = 0;
    };

    Totals added() const { return loads_.empty() ? applied_ : loads_.back().through; }
    // Adds the load to `part`, and returns `before` plus the load.
    Totals count(Totals before, const Load& load, Part& part) const;
    std::uint64_t measured_events(ObjectId stream) const;
    bool is_large(const Part& part) const;
    bool needs_measurement(const Load& load, const Part& part) const;
    void find_largest();
    std::int64_t backlog_us_through(Totals through) const;
    bool is_small(Totals through) const;
    void release_first();

    std::shared_ptr<const log::EventCosts> costs_ = std::make_shared<log::EventCosts>();
    std::unordered_map<ObjectId, LogIndex> expected_views_;  // by stream: the unapplied entry that defines a view
    std::deque<Counted> loads_;                              // the loads that are not applied yet
    std::uint64_t applied_loads_ = 0;
    std::unordered_map<ObjectId, Part> parts_;
    std::uint64_t largest_work_ = 0;  // the largest `work` in parts_
    ObjectId largest_stream_;         // whose part that is
    Totals applied_;
    double recent_work_ = 0, recent_us_ = 0;  // apply's rate
    std::int64_t measured_us_ = 0;
    std::deque<Delayed> delayed_;
    std::uint64_t delayed_bytes_ = 0;
};

}  // namespace weir::replica

// Measures the CPU time that apply spends in each flow, and charges it to the stream whose events caused it. No result
// depends on these times.
//
// Reading a thread's CPU time is a system call. So a short stretch of work is charged with its elapsed time, and the
// CPU time is read only after a long stretch. A disk stall is always long and uses no CPU, so it adds nothing to a
// stream's cost.
//
// Owner: the apply thread.
#pragma once

#include "base/clock.h"
#include "base/ids.h"
#include "log/event_costs.h"
#include "os/snapshot.h"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>

namespace weir::apply {

class FlowCosts {
  public:
    struct Account {
        ObjectId flow = {};   // null: the time is charged to no flow
        ObjectId cause = {};  // a stream or table that takes events; null: none
        bool operator==(const Account&) const = default;
    };
    // Charges the time from construction to destruction to `account`, except the time spent in nested scopes.
    class Scope {
      public:
        Scope(FlowCosts& costs, Account account) : costs_(costs), outer_(costs.account_) { costs.switch_to(account); }
        Scope(const Scope&) = delete;
        Scope& operator=(const Scope&) = delete;
        ~Scope() { costs_.switch_to(outer_); }

      private:
        FlowCosts& costs_;
        const Account outer_;
    };
    using Shares = std::map<ObjectId, double>;  // each flow's fraction of the elapsed time

    // `cpu_us` reads the CPU time of the calling thread. Without it, nothing is measured.
    FlowCosts(Clock& clock, std::function<std::int64_t()> cpu_us) : clock_(clock), cpu_us_(std::move(cpu_us)) {}

    void switch_to(Account account);  // only within a scope
    void note_events(ObjectId stream, LogIndex entry, std::uint64_t count);
    void note_cache_misses(ObjectId stream, std::uint64_t pages);  // while rows of its views were written
    void measure_again(ObjectId stream);                           // call it when a new flow begins to read the stream
    void forget(ObjectId stream);                                  // call it when no flow reads the stream

    // Whether flows have used so much CPU time since the last publish() that admission needs the new costs soon.
    bool has_news() const;
    void publish();                                                                          // with each row commit
    std::shared_ptr<const log::EventCosts> event_costs() const { return published_.get(); }  // any thread
    // Returns the shares that are large enough to show, at most once a second. An empty result is returned only once
    // after a non-empty one. Otherwise it returns nullopt.
    std::optional<Shares> take_shares();

  private:
    struct Sums {
        double us = 0, events = 0, entries = 0, missed_pages = 0;
    };
    struct StreamCost {
        Sums fresh, faded;  // `fresh`: since the last publication; `faded`: earlier sums, decayed as of `faded_at_us`
        std::int64_t faded_at_us = 0;
        double scattered_ns = 0;
        LogIndex last_entry;
        std::uint64_t measured_events = log::EventCost::sure_events;
    };

    void publish_next_time() { published_at_us_ = INT64_MIN / 2; }

    Clock& clock_;
    const std::function<std::int64_t()> cpu_us_;
    Account account_;
    std::int64_t switched_us_ = 0;
    std::int64_t cpu_read_at_us_ = INT64_MIN / 2;
    std::int64_t explained_cpu_us_ = 0;  // the last reading, plus the short stretches since
    std::unordered_map<ObjectId, StreamCost> streams_;
    std::int64_t unpublished_us_ = 0, published_at_us_ = 0;
    os::Snapshot<log::EventCosts> published_{std::make_shared<log::EventCosts>()};
    std::unordered_map<ObjectId, std::int64_t> flows_us_;  // since `shares_since_us_`
    std::optional<std::int64_t> shares_since_us_;
    bool had_shares_ = false;
};

}  // namespace weir::apply

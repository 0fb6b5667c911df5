// Runs the queries of refreshed views (sql/refresh.h) while this node leads: one at a time, and the one that has been
// due for longest first. One thread plans, and another waits for the worker.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "log/changes.h"
#include "obs/metrics.h"
#include "shard/local_shard.h"
#include "statement/context.h"

#include <cstdint>
#include <functional>
#include <memory>

namespace weir::statement {

// Thread-safe.
class Refresher {
  public:
    // All outlive it.
    struct Parts {
        const Context& context;
        query::Pool& worker;
        shard::LocalShard& own_shard;
        obs::Metrics& metrics;
        std::function<void(log::Watch&&)> watch;  // as feed::Feed::watch()
    };

    explicit Refresher(Parts parts);
    ~Refresher();

    void wake();  // a run may have been asked for
    void stop();

  private:
    class Schedule;
    std::unique_ptr<Schedule> schedule_;
};

// Has the leader run the view's query now, and waits until this node shows the result.
// Errors: conflict (the run has failed), not_found, deadline, and those of a proposal.
Status refresh_now(const Context& context, ObjectId view, std::int64_t deadline_us,
                   const std::function<bool()>& is_wanted = {});

}  // namespace weir::statement

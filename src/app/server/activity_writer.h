// Moves audit rows and usage from the node's memory (auth/activity.h) into its shard's log: changes at once, and sums
// every ten seconds. It writes nothing if nothing has happened. Rows stay in memory while the log takes no writes.
//
// Owner: the thread weir-activity. The constructor and stop() are for the main thread.
#pragma once

#include "auth/activity.h"
#include "base/clock.h"
#include "catalog/catalog.h"
#include "os/progress.h"

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <thread>

namespace weir::server {

class ActivityWriter {
  public:
    // All three outlive this object, which must outlive the doors.
    ActivityWriter(auth::Activity& activity, catalog::Catalog& catalog, Clock& clock, std::string node);
    ~ActivityWriter() { stop(); }
    void stop();  // first stores what is left, for five seconds at most

  private:
    void store();  // any thread
    void run();
    void write(bool with_sums);
    bool send_unsent();

    auth::Activity& activity_;
    catalog::Catalog& catalog_;
    Clock& clock_;
    const std::string node_;
    const std::uint64_t run_;
    std::uint64_t last_number_ = 0;
    std::map<std::string, Usage> written_;  // by caller, the totals that the log has, or that `unsent_` has
    std::string unsent_;                    // a section that is not known to be stored
    std::atomic<std::uint64_t> requests_{0};
    os::Progress asked_, served_;  // numbers of requests
    std::atomic<bool> is_ending_{false}, has_ended_{false};
    std::jthread thread_;
};

}  // namespace weir::server

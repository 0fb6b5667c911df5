// The requests that wait before they enter the log, because their streams cause a long backlog, or might (throttle.h).
//
// Holding refuses nothing. A request is released when the backlog has room for it, when it has waited for as long as
// its door allows, or when too many requests wait. The held requests of one stream keep their order. A request that may
// not be held at all overtakes them, because it comes from another sender. If it released them instead, one webhook per
// second would end the backpressure.
//
// Owner: the admission thread.
#pragma once

#include "base/ids.h"
#include "replica/ingest.h"
#include "replica/throttle.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <unordered_map>

namespace weir::replica {

class HeldRequests {
  public:
    explicit HeldRequests(const Throttle& throttle) : throttle_(throttle) {}

    // Takes the request if it has to wait. `load.index` is the entry that it would join now.
    bool hold(IngestRequest& request, const Throttle::Load& load);
    // Returns a request that may enter the log now, and that will not be held again. Add it to the throttle before the
    // next call. If `now_us` is INT64_MAX, every request is due.
    std::optional<IngestRequest> take_due(LogIndex next_entry, std::int64_t now_us);
    void on_backlog_changed() { next_look_us_ = INT64_MIN; }

    // When take_due() should be called again.
    std::int64_t due_us() const { return count_ == 0 ? INT64_MAX : next_look_us_; }
    std::size_t count() const { return count_; }
    std::uint64_t bytes() const { return bytes_; }

  private:
    struct Held {
        IngestRequest request;
        Throttle::Load load;
        std::int64_t until_us = 0;  // the deadline; never later than the deadline of the stream's next request
    };

    const Throttle& throttle_;
    std::unordered_map<ObjectId, std::deque<Held>> by_stream_;  // no queue is empty
    std::size_t count_ = 0;
    std::uint64_t bytes_ = 0;
    std::int64_t next_look_us_ = INT64_MAX;
};

}  // namespace weir::replica

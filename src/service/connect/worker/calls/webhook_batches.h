// The requests of a stream's webhook. A request's id is its range of positions, so the log has the bounds of each batch
// before it is sent, and a later run cuts the same batches. Owner: the process's main thread.
#pragma once

#include "connect/worker/calls/call_queue.h"
#include "connect/worker/sinks/readers.h"

#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace weir::connect {

class WebhookBatches {
  public:
    explicit WebhookBatches(Job& job);  // which outlives it

    // Reads the rows of the batch that begins at the position `from`.
    Status read(RowReader& reader, std::int64_t from, Rows& out) const;
    Call batch(std::int64_t from, std::vector<CallEvent> events);
    Status log_bounds();  // of the batches since the last time

    Call single(CallEvent event) const;  // with `batch = false`
    Call resent(CallEvent event, std::int64_t letter) const;

  private:
    Call call_of(const std::string& range, std::vector<CallEvent> events) const;

    Job& job_;
    std::set<std::int64_t> bounds_;
    bool has_new_bounds_ = false;
};

}  // namespace weir::connect

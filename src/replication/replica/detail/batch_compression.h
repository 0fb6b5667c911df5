// The compression of one closed batch. Any thread may do it, and admission takes the result when it proposes the entry.
// If no other thread has begun by then, admission does the work itself, so it never waits for a queue.
#pragma once

#include "record/batch.h"

#include <atomic>
#include <latch>
#include <optional>
#include <string>
#include <utility>

namespace weir::replica {

class BatchCompression {
  public:
    explicit BatchCompression(std::string batch) : batch_(std::move(batch)) {}

    // Any thread. Only the first call does the work, and the others return at once.
    void run() {
        if (has_begun_.exchange(true)) return;
        if (std::optional<std::string> compressed = record::compress_batch(batch_)) batch_ = std::move(*compressed);
        is_done_.count_down();
    }

    // Returns the batch, which is unchanged if it does not shrink enough.
    std::string take() {
        run();
        is_done_.wait();
        return std::move(batch_);
    }

  private:
    std::string batch_;
    std::atomic<bool> has_begun_{false};
    std::latch is_done_{1};
};

}  // namespace weir::replica

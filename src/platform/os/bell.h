// Bell: one thread sleeps, others ring. A ring that comes while it is awake ends its next sleep at once.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>

namespace weir::os {

class Bell {
  public:
    void ring() {
        {
            std::lock_guard lock(mutex_);
            rung_ = true;
        }
        heard_.notify_one();
    }
    // Sleeps until somebody has rung, or `timeout` has passed.
    void wait_for(std::chrono::microseconds timeout) {
        std::unique_lock lock(mutex_);
        heard_.wait_for(lock, timeout, [this] { return rung_; });
        rung_ = false;
    }

  private:
    std::mutex mutex_;
    std::condition_variable heard_;
    bool rung_ = false;
};

}  // namespace weir::os

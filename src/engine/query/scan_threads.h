// The threads of a worker that read and decode blocks ahead of its main thread. They start before the worker is
// confined, because it cannot start any later.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace weir::query {

class ScanThreads {
  public:
    explicit ScanThreads(std::size_t count);  // returns when all of them run
    ~ScanThreads();

    std::size_t count() const { return threads_.size(); }
    void post(std::function<void()> job);  // each scan has only a few waiting

  private:
    void serve();

    std::mutex mutex_;
    std::condition_variable changed_;
    std::deque<std::function<void()>> jobs_;
    bool is_stopping_ = false;
    std::vector<std::jthread> threads_;
};

}  // namespace weir::query

#include "query/scan_threads.h"

#include "os/thread.h"

#include <future>
#include <memory>
#include <utility>

namespace weir::query {

ScanThreads::ScanThreads(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
        // A thread's first allocation reserves addresses for its heap, which must not count against a query.
        std::promise<std::unique_ptr<int>> runs;
        const auto has_begun = runs.get_future();
        threads_.push_back(os::start_thread("weir-scan", [this, told = std::move(runs)]() mutable {
            told.set_value(std::make_unique<int>());
            serve();
        }));
        has_begun.wait();
    }
}

ScanThreads::~ScanThreads() {
    {
        const std::lock_guard lock(mutex_);
        is_stopping_ = true;
    }
    changed_.notify_all();
}

void ScanThreads::post(std::function<void()> job) {
    {
        const std::lock_guard lock(mutex_);
        jobs_.push_back(std::move(job));
    }
    changed_.notify_one();
}

void ScanThreads::serve() {
    while (true) {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return is_stopping_ || !jobs_.empty(); });
        if (is_stopping_) return;
        const std::function<void()> job = std::move(jobs_.front());
        jobs_.pop_front();
        lock.unlock();
        job();
    }
}

}  // namespace weir::query

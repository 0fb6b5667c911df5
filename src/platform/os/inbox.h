// Inbox<T>: the one way by which threads hand values to each other. Bounded in bytes, many posters, one owner that
// drains.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <numeric>
#include <utility>
#include <vector>

namespace weir::os {

template <class T>
class Inbox {
  public:
    explicit Inbox(std::size_t bytes_max) : bytes_max_(bytes_max) {}

    // Moves `value` in and wakes the owner. False, and `value` untouched, when `bytes` would pass the bound or the
    // inbox is closed. A value larger than the bound is taken when the inbox is empty.
    bool post(T&& value, std::size_t bytes = 0) {
        bool is_enough = false;
        {
            std::lock_guard lock(mutex_);
            if (closed_ || (bytes > 0 && bytes_ > 0 && bytes_ + bytes > bytes_max_)) return false;
            items_.push_back(std::move(value));
            items_bytes_ += bytes;
            bytes_ += bytes;
            is_enough = bytes_ >= enough_bytes_;
        }
        if (is_enough) ready_.notify_one();
        if (wake_) wake_();
        return true;
    }
    // Moves everything out (appends to `out`). The bytes count as free from here on.
    void drain(std::vector<T>& out) { release(drain_held(out)); }
    std::vector<T> drain() {
        std::vector<T> all;
        drain(all);
        return all;
    }
    // The same, but the bytes count until release(): what was taken out is still there while the owner works on it.
    std::size_t drain_held(std::vector<T>& out) {
        std::lock_guard lock(mutex_);
        for (auto& item : items_)
            out.push_back(std::move(item));
        items_.clear();
        return std::exchange(items_bytes_, 0);
    }
    void release(std::size_t bytes) {
        std::lock_guard lock(mutex_);
        bytes_ -= bytes;
    }
    // Waits until there is something, the inbox is closed, interrupt() was called, or `timeout` has passed. An owner
    // that has time until then anyway names how many bytes are worth a wake-up: it sleeps on below.
    void wait_for(std::chrono::microseconds timeout, std::size_t enough_bytes = 0) {
        std::unique_lock lock(mutex_);
        enough_bytes_ = enough_bytes;
        ready_.wait_for(lock, timeout,
                        [&] { return (!items_.empty() && bytes_ >= enough_bytes) || closed_ || interrupted_; });
        interrupted_ = false;
    }
    void interrupt() {
        {
            std::lock_guard lock(mutex_);
            interrupted_ = true;
        }
        ready_.notify_one();
    }
    void close() {
        {
            std::lock_guard lock(mutex_);
            closed_ = true;
        }
        ready_.notify_all();
    }
    bool closed() const {
        std::lock_guard lock(mutex_);
        return closed_;
    }
    std::size_t bytes() const {
        std::lock_guard lock(mutex_);
        return bytes_;
    }
    // For owners that wait in an event loop: called after each post, on the poster's thread. Set before the first post.
    void set_wake(std::function<void()> wake) { wake_ = std::move(wake); }

  private:
    mutable std::mutex mutex_;
    std::condition_variable ready_;
    std::vector<T> items_;
    std::size_t items_bytes_ = 0;
    std::size_t bytes_ = 0;  // those, and what is held
    std::size_t enough_bytes_ = 0;
    const std::size_t bytes_max_;
    bool closed_ = false;
    bool interrupted_ = false;
    std::function<void()> wake_;
};

}  // namespace weir::os

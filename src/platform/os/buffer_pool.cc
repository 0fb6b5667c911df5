#include "os/buffer_pool.h"

#include <algorithm>
#include <utility>

namespace weir::os {

std::string BufferPool::take() {
    std::string buffer;
    if (const std::lock_guard lock(mutex_); !free_.empty()) {
        buffer = std::move(free_.back());
        free_.pop_back();
        unneeded_ = std::min(unneeded_, free_.size());
    }
    buffer.reserve(buffer_bytes_);
    return buffer;
}

void BufferPool::give_back(std::string buffer) {
    constexpr std::size_t rounding_bytes = 64;  // that reserve() may add
    if (buffer.capacity() < buffer_bytes_ || buffer.capacity() > buffer_bytes_ + rounding_bytes) return;
    buffer.clear();
    const std::lock_guard lock(mutex_);
    if (free_.size() < count_max_) free_.push_back(std::move(buffer));
}

void BufferPool::trim() {
    std::vector<std::string> freed;  // after the lock has ended
    const std::lock_guard lock(mutex_);
    for (; unneeded_ > 0; unneeded_--) {
        freed.push_back(std::move(free_.back()));
        free_.pop_back();
    }
    unneeded_ = free_.size();
}

}  // namespace weir::os

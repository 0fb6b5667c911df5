// Large buffers of one size that are used again, because the heap would map and free their pages each time.
// Any thread.
#pragma once

#include <cstddef>
#include <mutex>
#include <string>
#include <vector>

namespace weir::os {

class BufferPool {
  public:
    BufferPool(std::size_t buffer_bytes, std::size_t count_max) : buffer_bytes_(buffer_bytes), count_max_(count_max) {}

    // An empty string with room for `buffer_bytes`.
    std::string take();
    // Takes any string. It is freed if its capacity is not that of a buffer, or if the pool is full.
    void give_back(std::string buffer);
    // Frees the buffers that nobody has needed since the last call.
    void trim();

  private:
    const std::size_t buffer_bytes_, count_max_;
    std::mutex mutex_;
    std::vector<std::string> free_;
    std::size_t unneeded_ = 0;  // the least size of free_ since trim()
};

}  // namespace weir::os

// The lines of one sender that are not stored yet. They go to the intake one batch at a time, which keeps their order,
// and stay here until the batch is stored, so that it can be tried again. No I/O. Owner: weir-tcp.
#pragma once

#include "base/limits.h"

#include <cstddef>
#include <cstdint>
#include <string>

namespace weir::tcp {

inline constexpr std::size_t batch_bytes_max = 512 * limits::kib;  // or one line that is longer
inline constexpr std::size_t batch_lines_max = 10'000;

class Backlog {
  public:
    std::string& lines() { return lines_; }  // append complete lines only
    std::size_t size() const { return lines_.size(); }
    std::size_t memory_bytes() const { return lines_.capacity(); }
    std::uint64_t received() const { return received_; }  // lines that have left through pop()

    bool is_due(std::int64_t now_us) const { return !lines_.empty() && !is_out_ && now_us >= retry_at_us_; }
    std::string take_batch();  // a copy of the first lines, padded for the decoder. Requires is_due()

    // One of these ends each batch.
    std::size_t pop();                      // it is stored, or given up. Returns its number of lines
    void retry_later(std::int64_t now_us);  // after 50 ms, and twice as long each time up to a second
    bool split();                           // retry with half of it. False: it is a single line, so pop() it

    std::size_t clear();  // gives up all lines, and returns their number

  private:
    std::string lines_;
    bool is_out_ = false;
    std::size_t batch_bytes_ = 0, batch_lines_ = 0;
    std::size_t lines_max_ = batch_lines_max;
    std::int64_t retry_at_us_ = 0, delay_us_ = 0;
    std::uint64_t received_ = 0;
};

}  // namespace weir::tcp

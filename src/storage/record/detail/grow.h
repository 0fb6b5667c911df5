// The output of a bounded decompressor: pieces that become one string at the end, so that 64 MiB never take twice that.
#pragma once

#include "base/limits.h"

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::record::detail {

class GrowingOutput {
  public:
    // `guess` is the first capacity; a ceiling of 0 is fine.
    GrowingOutput(std::size_t guess, std::size_t bytes_max) : bytes_max_(bytes_max) {
        piece_.resize(std::min({std::max(guess, first_bytes), piece_bytes_max, bytes_max}) + padding_bytes);
    }
    // Where to write next; valid until the next call. Never empty before is_over(): at the ceiling it is one byte, so
    // that the decoder can show that there is more. May move what was written.
    std::span<char> space() {
        const std::size_t left = bytes_max_ - std::min(bytes_max_, before_ + size_);
        if (size_ + padding_bytes == piece_.size() && left > 0) {
            if (size_ >= piece_bytes_max) end_piece();
            const std::size_t more = before_ > 0 ? piece_bytes_max : std::max(size_, first_bytes);
            piece_.resize(size_ + std::min(more, left) + padding_bytes);
        }
        const std::size_t room = piece_.size() - padding_bytes - size_;
        return {piece_.data() + size_, std::max<std::size_t>(room, 1)};
    }
    void produced(std::size_t count) { size_ += count; }
    bool is_over() const { return before_ + size_ > bytes_max_; }
    // Little more than what was written, and an initialised tail. Precondition: !is_over().
    std::string take() && {
        if (before_ == 0 && piece_.capacity() <= size_ + size_ / 8 + limits::mib) {
            piece_.resize(size_ + padding_bytes);
            piece_.resize(size_);  // keeps the capacity and the bytes in it
            return std::move(piece_);
        }
        const std::size_t size = before_ + size_;
        end_piece();
        std::string whole;
        whole.reserve(size + padding_bytes);
        for (std::string& piece : pieces_) {
            whole += piece;
            std::string().swap(piece);
        }
        whole.resize(size + padding_bytes);
        whole.resize(size);
        return whole;
    }

  private:
    static constexpr std::size_t padding_bytes = 64;
    static constexpr std::size_t first_bytes = 4096;
    static constexpr std::size_t piece_bytes_max = 4 * limits::mib;

    void end_piece() {
        piece_.resize(size_);
        pieces_.push_back(std::exchange(piece_, {}));
        before_ += std::exchange(size_, 0);
    }

    std::vector<std::string> pieces_;
    std::size_t before_ = 0;  // bytes in them
    std::string piece_;       // the present one
    std::size_t size_ = 0;    // written there
    std::size_t bytes_max_;
};

}  // namespace weir::record::detail

#include "tcp/detail/backlog.h"

#include "base/check.h"
#include "record/json.h"

#include <algorithm>

namespace weir::tcp {

std::string Backlog::take_batch() {
    CHECK(!is_out_);
    CHECK(lines_.ends_with('\n'));
    is_out_ = true;
    batch_bytes_ = batch_lines_ = 0;
    while (batch_bytes_ < lines_.size() && batch_lines_ < lines_max_) {
        const std::size_t end = lines_.find('\n', batch_bytes_) + 1;
        if (end > batch_bytes_max && batch_lines_ > 0) break;
        batch_bytes_ = end;
        ++batch_lines_;
    }
    std::string batch;
    batch.reserve(batch_bytes_ + record::JsonDecoder::padding_bytes);
    batch.append(lines_, 0, batch_bytes_).append(record::JsonDecoder::padding_bytes, '\0').resize(batch_bytes_);
    return batch;
}

std::size_t Backlog::pop() {
    CHECK(is_out_);
    is_out_ = false;
    lines_.erase(0, batch_bytes_);
    if (lines_.size() <= lines_.capacity() / 8) lines_.shrink_to_fit();
    received_ += batch_lines_;
    delay_us_ = 0;
    lines_max_ = std::min(2 * lines_max_, batch_lines_max);
    return batch_lines_;
}

void Backlog::retry_later(std::int64_t now_us) {
    is_out_ = false;
    delay_us_ = std::clamp<std::int64_t>(2 * delay_us_, 50'000, 1'000'000);
    retry_at_us_ = now_us + delay_us_;
}

bool Backlog::split() {
    if (batch_lines_ == 1) return false;
    is_out_ = false;
    lines_max_ = batch_lines_ / 2;
    return true;
}

std::size_t Backlog::clear() {
    const auto count = static_cast<std::size_t>(std::ranges::count(lines_, '\n'));
    std::string().swap(lines_);
    is_out_ = false;
    return count;
}

}  // namespace weir::tcp

#include "consensus/trail.h"

#include "base/check.h"

#include <algorithm>
#include <iterator>

namespace weir::consensus {

std::uint64_t Trail::term_at(std::uint64_t index) const {
    if (index == base_index_) return base_term_;
    if (index < base_index_ || index > last_) return 0;
    auto run =
        std::upper_bound(runs_.begin(), runs_.end(), index, [](std::uint64_t i, const Run& r) { return i < r.first; });
    return std::prev(run)->term;
}

void Trail::append(std::uint64_t term) {
    CHECK(term >= last_term());
    last_++;
    if (runs_.empty() || runs_.back().term != term) runs_.push_back({last_, term});
}

void Trail::truncate_from(std::uint64_t index) {
    CHECK(index > base_index_);
    while (!runs_.empty() && runs_.back().first >= index)
        runs_.pop_back();
    last_ = std::min(last_, index - 1);
}

void Trail::cut_up_to(std::uint64_t index) {
    CHECK(index > base_index_ && index <= last_);
    base_term_ = term_at(index);
    base_index_ = index;
    while (runs_.size() > 1 && runs_[1].first <= index + 1)
        runs_.erase(runs_.begin());
    if (last_ == index)
        runs_.clear();
    else
        runs_.front().first = std::max(runs_.front().first, index + 1);
}

}  // namespace weir::consensus

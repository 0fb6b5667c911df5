#include "store/detail/kept_numbers.h"

#include "base/check.h"

#include <algorithm>

namespace weir::store::detail {

void KeptNumbers::sort_newest() {
    const auto unsorted = newest_.begin() + static_cast<std::ptrdiff_t>(sorted_);
    std::sort(unsorted, newest_.end());
    std::inplace_merge(newest_.begin(), unsorted, newest_.end());
    sorted_ = newest_.size();
}

Status KeptNumbers::add(long double number) {
    if (newest_.size() == run_count_) {
        sort_newest();
        TRY(file_.write(file_.size(), {reinterpret_cast<const char*>(newest_.data()), run_count_ * sizeof number}));
        newest_.clear();
        sorted_ = 0;
    }
    newest_.push_back(number);
    return {};
}

Status KeptNumbers::remove(long double number) {
    const std::size_t kept = newest_.size();
    newest_.resize(size());
    TRY(file_.read(0, {reinterpret_cast<char*>(newest_.data() + kept), file_.size()}));
    file_.truncate(0);
    run_count_ = SIZE_MAX;
    const auto found = std::ranges::find(newest_, number);
    if (found == newest_.end()) return {};
    if (static_cast<std::size_t>(found - newest_.begin()) < sorted_) --sorted_;
    newest_.erase(found);
    return {};
}

Result<long double> KeptNumbers::read(std::uint64_t index) const {
    if (index >= spilled()) return static_cast<long double>(newest_[index - spilled()]);
    long double number = 0;
    TRY(file_.read(index * sizeof number, {reinterpret_cast<char*>(&number), sizeof number}));
    return number;
}

Result<std::uint64_t> KeptNumbers::search(std::uint64_t from, std::uint64_t to, long double number,
                                          bool or_equal) const {
    while (from < to) {
        const std::uint64_t middle = from + (to - from) / 2;
        const long double found = TRY(read(middle));
        if (or_equal ? found >= number : found > number)
            to = middle;
        else
            from = middle + 1;
    }
    return from;
}

// Quickselect over the runs: each step takes the middle of the longest range as its pivot, and so halves that range.
Result<long double> KeptNumbers::at(std::uint64_t place) {
    CHECK(place < size());
    sort_newest();
    if (spilled() == 0) return read(place);
    struct Range {
        std::uint64_t from = 0, to = 0, equal_from = 0, equal_to = 0;
    };
    std::vector<Range> ranges;
    for (std::uint64_t from = 0; from < size(); from += run_count_)
        ranges.push_back({from, std::min<std::uint64_t>(from + run_count_, size())});
    while (true) {
        const Range longest = std::ranges::max(ranges, {}, [](const Range& range) { return range.to - range.from; });
        const long double pivot = TRY(read(longest.from + (longest.to - longest.from) / 2));
        std::uint64_t less = 0, not_greater = 0;
        for (Range& range : ranges) {
            range.equal_from = TRY(search(range.from, range.to, pivot, true));
            range.equal_to = TRY(search(range.equal_from, range.to, pivot, false));
            less += range.equal_from - range.from;
            not_greater += range.equal_to - range.from;
        }
        if (place >= less && place < not_greater) return static_cast<long double>(pivot);
        for (Range& range : ranges)
            range = place < less ? Range{range.from, range.equal_from} : Range{range.equal_to, range.to};
        if (place >= less) place -= not_greater;
    }
}

}  // namespace weir::store::detail

// Which files of a view or table have to be written again, if each has one range of keys. It holds one mark for each
// file, however many rows change.
#pragma once

#include "adapters/target.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

namespace weir::connect {

class ChangedRanges {
  public:
    // The cursors after `after`, up to `until`. An empty `after` is the beginning.
    struct Span {
        std::string after, until;
        bool operator==(const Span&) const = default;
    };

    explicit ChangedRanges(std::vector<adapters::KeyRange> ranges) : ranges_(std::move(ranges)) {
        if (ranges_.empty()) ranges_.emplace_back();
        ranges_.back().last = adapters::after_all_keys;
        marks_.resize(ranges_.size());
    }

    void mark(const std::string& cursor) {
        const auto range = std::ranges::lower_bound(ranges_, cursor, {}, &adapters::KeyRange::last);
        marks_.at(static_cast<std::size_t>(range - ranges_.begin())) = has_any_ = true;
    }
    void mark_all() { marks_.assign(marks_.size(), has_any_ = has_all_ = true); }
    bool any() const { return has_any_; }
    bool has_all() const { return has_all_; }

    // Returns the marked ranges, in order. Neighbours that together fill at most a quarter of a file become one span,
    // marked or not, so that deletions do not leave many small files.
    std::vector<Span> to_write(std::size_t rows_max, std::size_t bytes_max) const {
        std::vector<Span> spans;
        for (std::size_t first = 0, end = 0; first < ranges_.size(); first = end) {
            std::size_t rows = ranges_[first].rows, bytes = ranges_[first].bytes;
            for (end = first + 1; end < ranges_.size(); end++) {
                rows += ranges_[end].rows;
                bytes += ranges_[end].bytes;
                if (rows > rows_max / 4 || bytes > bytes_max / 4) break;
            }
            if (marks_[first] || end > first + 1)
                spans.push_back({first == 0 ? "" : ranges_[first - 1].last, ranges_[end - 1].last});
        }
        return spans;
    }

  private:
    std::vector<adapters::KeyRange> ranges_;
    std::vector<bool> marks_;
    bool has_any_ = false, has_all_ = false;
};

}  // namespace weir::connect

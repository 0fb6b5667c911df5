// The index by which a join finds the rows whose ranges overlap (sql::RowJoin::ranges). Private to the room.
//
// A stored row's name is its range and then its key:
//
//   size class u8 | low end, 16 bytes | high end, 16 bytes | the row's key
//
// An end is the first bytes of its value as a key, so different values may have the same end. The index therefore finds
// some rows too many, and the join still tests its condition. A range of size class n is shorter than 16 to the power
// of n. So in each class, those that reach a value begin a known distance below it at most.
#pragma once

#include "base/result.h"
#include "flow/row_changes.h"
#include "sql/row_plan.h"
#include "stream/timeline.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::apply {

using RangeEnd = __uint128_t;
constexpr std::size_t range_name_bytes = 1 + 2 * sizeof(RangeEnd);

// Returns what the row's name begins with. Empty: an end is NULL, so the row can have no partner.
std::string range_name(RowValues row, const sql::RowRange& range);

// Reads the rows of one join key whose ranges overlap with one range. The state may change between two slices.
class OverlapScan {
  public:
    // `state` and `place` outlive it. `name` begins with a range_name().
    OverlapScan(stream::Timeline& state, const std::string& place, std::string_view name);

    // Returns the next slice. Empty: there are no more. Errors: corrupt, io.
    Result<StateItems> next();
    std::uint64_t visited() const { return visited_; }  // so far, with the rows that do not overlap

  private:
    Result<bool> visit(const stream::Timeline::Item& item, StateItems& found);
    RangeEnd lowest_in(unsigned size_class) const;

    stream::Timeline& state_;
    const std::string& place_;
    RangeEnd low_, high_;
    std::optional<std::string> from_ = std::string();  // nothing: the scan has ended
    std::size_t found_bytes_ = 0;                      // of the current slice
    std::uint64_t visited_ = 0;
};

}  // namespace weir::apply

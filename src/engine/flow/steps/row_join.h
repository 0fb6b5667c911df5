// The step `join` of a row view (sql::RowJoin). Private to the room. Owner: the apply thread.
//
// It stores both sides by join key, which is what the equalities of ON give. A row whose join key has a NULL is not
// stored. Behind the step's prefix:
//
//   key                    name           value
//   'l' or 'r' | join key  the row's key  the row. If it matters whether it has partners, their number (u64) is first
//   'n' | join key                        the numbers of left and right rows (u64 each). With `counts_passing`, also
//                                         those of the pairs that pass and of the pairs that are compared
//   'L' or 'R' | join key  the row's key  a row of an oversized key
//   'N' | join key                        the numbers of those rows
//
// A key with too many pairs is oversized (row_oversized.h). The join goes on as if neither side had rows with that key,
// until so few are left that they cannot pass the limit. A row without its partners would be wrong in an outer join.
//
// A look-up has none of those numbers. With ranges, a name begins with the row's range (row_ranges.h). ASOF has its own
// layout (row_asof.cc). The pairs of all joins of the view are counted under the key ff ff.
// A look-up does not store a side that it can find in a table (row_tables.cc).
#pragma once

#include "base/result.h"
#include "flow/row_changes.h"
#include "flow/row_oversized.h"
#include "sql/row_plan.h"
#include "store/expression.h"
#include "stream/timeline.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

// With `counts_passing`, a join key may have so many pairs for each of its rows, if that is more than its limit.
constexpr std::uint64_t row_pairs_max = 10;
constexpr std::uint64_t compared_pairs_factor = 100;  // it may compare so many times the pairs that it may have

struct JoinStep {
    const sql::RowStep& plan;
    const std::string& prefix;
    store::Expression* condition;  // the rest of ON, over the left and the right row; null: there is none
    stream::Timeline& state;
    stream::StateDrafts& drafts;
    OversizedGroups& oversized;
    std::uint64_t items_max;                        // of the state's items and the view's pairs together
    std::function<Status(RowChange&&)> on_change;   // may use `state`
    std::function<void(std::uint64_t)> on_visited;  // is told how many rows of the other side a change has read
    // For a side that is not stored: finds the only row that may have this join key. Its row is empty if there is none.
    std::array<std::function<Result<KeyedRow>(std::string_view key)>, 2> find_row = {};

    std::string place_of(std::size_t side, std::string_view key) const;  // of a side's rows with this join key
    // Reads the row into `values`. Empty: it can have no partner, or there is no row. Errors: corrupt.
    Result<std::string> join_key(std::size_t side, std::string_view row, std::vector<store::Value>& values) const;
    // Returns a row of the result. An empty side is filled with NULLs.
    std::string joined(std::string_view left, std::string_view right, bool has_partner) const;
    std::string joined(std::string_view left, std::string_view right) const {
        return joined(left, right, !right.empty());
    }
};

// Takes changes of the left side (0) or the right one (1), and may move from them.
// Errors: too_large, which names the join; corrupt, io, and those of on_change.
Status change_join(const JoinStep& step, std::size_t side, std::span<RowChange> changes);
Status change_asof_join(const JoinStep& step, std::size_t side, std::span<RowChange> changes);  // its part for ASOF

// Returns how many pairs the `pairs` joins of a view count for its limit. Errors: corrupt, io.
Result<std::uint64_t> count_pairs(stream::Timeline& state);

}  // namespace weir::apply

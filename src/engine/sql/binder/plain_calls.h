// The part of plain_forms.h that is about calls: other names of functions, keywords among the arguments, ORDER BY, and
// the constants that SQLite would misread. Private to sql/.
#pragma once

#include "record/time_math.h"
#include "sql/binder/typed_tree.h"

#include <cstddef>
#include <optional>

namespace weir::sql::binder {

// Which argument is the size of bucket() and its relatives, or that of ago().
std::optional<std::size_t> size_argument(const Node& call);
// Writes that argument as '15m' or '3mo'. `length`: its value, if it is a constant interval. False: it is no constant.
bool write_size(TypedTree& typed, const Node& call, Node& size, std::optional<record::Interval> length);

// (a, b) becomes a text that is equal for equal rows, which count(DISTINCT ...) can take.
void make_one_value(TypedTree& typed, Node& row);

// Its arguments are plain already.
void make_call_plain(TypedTree& typed, Node& call);

}  // namespace weir::sql::binder

// The doubts about a number without a unit that meets a time or a length of time. It counts milliseconds, but its
// author often means seconds or days. Private to binder/.
#pragma once

#include "binder/typing/typed_tree.h"

#include <vector>

namespace weir::sql::binder {

// For a sum that gives a TIMESTAMP, before its terms are converted.
void check_time_sum(TypedTree& typed, const std::vector<Term>& terms);
// For the values in one column of a comparison.
void check_compared_lengths(TypedTree& typed, const Nodes& values);

}  // namespace weir::sql::binder

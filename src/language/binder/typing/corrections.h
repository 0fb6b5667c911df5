// The operations for which SQLite's result is not the one that people mean. Private to binder/.
//
//   written                              since::corrected_results           before
//   sum(n) / 2, a member / 2             a fraction                         truncated, if both values were whole
//   5.5 % 2                              1.5                                1
//   random()                             a REAL from 0 to below 1           any 64-bit integer
//   n * 100 || '%'                       (n * 100) || '%'                   n * (100 || '%')
//   a document || a document             merged                             their texts, joined
//   day < '20260310'                     a date                             text
//
// Each rule asks TypedTree::corrects(), as do the few that belong to other files.
#pragma once

#include "binder/typing/typed_tree.h"

namespace weir::sql::binder {

// Gives || a lower precedence than arithmetic. The parser cannot, because it also reads older flows. It runs first.
void regroup_concatenations(TypedTree& typed, Node& root);

// For a node whose operands have their types and their conversions.
void correct_operation(TypedTree& typed, Node& node);

// Gives each literal such as '20260310' beside a date or a time its dashes.
void read_compact_dates(TypedTree& typed, const Node& node);

}  // namespace weir::sql::binder

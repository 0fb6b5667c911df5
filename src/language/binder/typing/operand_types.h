// The table of the types that each operation takes, with the conversions that the manual documents. An operation on
// other types keeps SQLite's result, and is a doubt. Private to binder/.
//
// A literal, a parameter and a value of mixed or unknown type fit every operation. The conversions warn of what they
// cannot read in those.
#pragma once

#include "binder/typing/typed_tree.h"

namespace weir::sql::binder {

// The operands of `node` have their types, and `node` has not converted them yet.
void check_operands(TypedTree& typed, const Node& node);
void check_condition(TypedTree& typed, const Node& condition);
void check_branches(TypedTree& typed, TypeSet a, TypeSet b);  // of a UNION
// An equality of two values that both come from rows, as in a join.
void check_joined(TypedTree& typed, TypeSet a, TypeSet b);

}  // namespace weir::sql::binder

// The conversions from and to DECIMAL, whose held text (record/exact_number.h) must never be read as anything else.
// They belong to the second step of steps.h, from SEMANTICS 5 on. Private to binder/.
//
//   a DECIMAL is in          what happens
//   arithmetic               the other operands become DECIMAL. Beside a time or a length of time it becomes a REAL
//   a comparison             the same
//   a choice of branches     other numbers become DECIMAL. Beside anything else it becomes ANY
//   a condition              its sign
//   a function's argument    the exact function, if there is one. Otherwise a REAL, its digits or ANY, by the table
//                            of functions
//
// A column that version 0.3 declared as DECIMAL holds REALs. Arithmetic converts it first, and so is exact.
#pragma once

#include "binder/typing/typed_tree.h"

namespace weir::sql::binder {

// Rewrites `node` if it has a DECIMAL among its operands. These have their types.
void convert_decimals(TypedTree& typed, Node& node);
// Makes a DECIMAL of any value. A literal or a JSON member gives its own digits, also below REAL arithmetic.
void to_decimal(TypedTree& typed, Node& value);
// These leave other types than DECIMAL alone.
void decimal_to_real(TypedTree& typed, Node& value);
void decimal_to_any(TypedTree& typed, Node& value);
// Makes a DECIMAL of a constant that would lose digits as a REAL, so that a result or an INSERT has them all.
void keep_digits(TypedTree& typed, Node& value);
// Returns the type that to_decimal() gives to a value that is no literal.
TypeSet as_decimal(TypeSet type);
// Says whether branches with these types together are DECIMAL.
bool are_decimal_branches(TypeSet all);

}  // namespace weir::sql::binder

// Where SEMANTICS 1 to 3 differ from today's rules. They knew fewer types, and found some things by their spelling.
// Stored flows and CHECKs replay with all of this, so none of it may ever change, not even what is wrong.
// Private to binder/.
#pragma once

#include "binder/typing/typed_tree.h"
#include "types/functions.h"

namespace weir::sql::binder::early {

TypeSet type_of(const TypedTree& typed, Node& node);
TypeSet type_of_column(TypeSet type);

// Whether version 0.2 could not read this node, so that a definition of its SEMANTICS must not have it.
bool lacks_syntax(const Node& node);

// What an argument is converted to. `today`: what the table of functions says.
types::Takes takes(const Node& call, types::Takes today);
// Whether it sees times as text. This is done with the comparisons, because it is as old as they are.
bool shows_times(const Node& call);

// Beside & | << and >>, a sum added only numbers. It gets that type, and the rules of times pass it over.
void overlook_sums(const Node& node);
// Keeps those operands of `node` from being converted that were not recognised as operands.
void overlook_operands(const TypedTree& typed, Node& node);
// The operand that the comparison `node` took for its left one: the b of a = b IS NULL. Null: it converted nothing.
Node* left_operand(const Node& node);

}  // namespace weir::sql::binder::early

// Values that are equal although their texts differ: JSON documents and UUIDs. From SEMANTICS 5 on, they get one
// spelling before SQLite compares their bytes. Private to binder/.
//
// A UUID column does that when it reads an event. A JSON column keeps the sender's text, so the binder and the planners
// call json_canonical() wherever it is compared or grouped.
#pragma once

#include "binder/typing/typed_tree.h"

namespace weir::sql::binder {

// Converts a JSON value that is grouped or counted as distinct. Other types stay as they are.
void group_by_value(TypedTree& typed, Node& value);
// The same for a member: a number and the text that is its shortest spelling are one value.
void group_members(TypedTree& typed, Node& value);
// Gives the values of a column of DISTINCT or of a UNION the same effect. Their numbers all become text, or all become
// numbers, as the first one is. So a member that has only one spelling shows as it was sent. `column` tells such
// columns apart.
std::string one_spelling_form(std::size_t column);
bool groups_members(TypedTree& typed, TypeSet type);  // whether the two rules above apply
// The same for the sides of an equality, if all are members. Returns false if they are not.
bool compare_members(TypedTree& typed, const Nodes& sides);
// Says whether DISTINCT and UNION respell a column. JSON that a function builds keeps the order of its members.
bool is_stored_json(const Node* value, TypeSet type);
// Converts the sides of an equality if they are JSON documents. Returns false if they are not.
bool compare_documents(TypedTree& typed, const Nodes& sides);
// Converts the other sides of a comparison with a UUID.
void compare_uuids(TypedTree& typed, const Nodes& sides);

// The parameters of a served query may name a customer, and '007' is another customer than 7. So an equality of such a
// parameter with text or JSON compares texts, in which a number has its shortest spelling. It runs before
// convert_operands(), which would read the text as a number.
void compare_exact_parameters(TypedTree& typed, Node& root);

}  // namespace weir::sql::binder

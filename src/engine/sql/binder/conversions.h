// Converts operands where their types would otherwise give a wrong answer. Comparisons have their own rules
// (comparisons.h). Private to sql/.
//
//   wanted        given                          conversion
//   text          a time                         RFC 3339
//   a number      text, JSON                     its number, or NULL with a warning
//   a time        a number, text, JSON           seconds or milliseconds by its size; the time that the text says
//   a condition   JSON                           "true" is true
//   a part of JSON  a BOOLEAN, JSON, a time      true or false; the document itself; a string
//   a sort key    JSON                           text that says a number is that number
//   a term        a date beside a number         days
//   a quotient      INTEGER and REAL branches      a REAL
//   a branch        a date beside a time           a time; beside other text, the time becomes text
#pragma once

#include "sql/binder/typed_tree.h"

#include <string_view>

namespace weir::sql::binder {

// `event_order`: "key, key" for first(), last() and arg_max(); empty if the rows have no time.
void convert_operands(TypedTree& typed, Node& root, std::string_view event_order);

// For expressions that have their types:
void convert_condition(TypedTree& typed, Node& condition);
void convert_sort_key(TypedTree& typed, Node& key);
// `all`: the common type of all branches.
void convert_branch(TypedTree& typed, Node& branch, TypeSet all);
// Makes a REAL of what chose among INTEGERs and REALs.
void promote(TypedTree& typed, Node& number);
// Warns if a constant number of milliseconds looks as if seconds or days were meant.
void check_milliseconds(TypedTree& typed, Node& number, std::string_view what);

}  // namespace weir::sql::binder

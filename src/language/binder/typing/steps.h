// The three steps that an expression takes. Private to binder/.
#pragma once

#include "binder/typing/typed_tree.h"

#include <string_view>

namespace weir::sql::binder {

// The syntax and the function names of PostgreSQL, DuckDB and ClickHouse become SQLite's syntax, with the functions of
// store/. This needs no types.
void make_plain(TypedTree& typed, Node& root);
// (a, b) becomes a text that is equal for equal rows, which count(DISTINCT ...) can take.
void make_one_value(TypedTree& typed, Node& row);

// Converts operands where their types would otherwise give a wrong answer. Comparisons have their own rules.
//
//   wanted        given                          conversion
//   text          a time                         RFC 3339
//   a number      text, JSON                     its number, or NULL with a warning
//   a time        a number, text, JSON           seconds or milliseconds by its size; the time that the text says
//   a condition   JSON                           "true" is true
//   a part of JSON  a BOOLEAN, JSON, a time      true or false; the document itself; a string
//   a sort key    JSON                           text that says a number is that number
//   a term        a date beside a number         days
//   an interval   date - date                    its days
//   a quotient      INTEGER and REAL branches      a REAL
//   a branch        a date beside a time           a time; beside other text, the time becomes text
//                 JSON beside a time             a time, except in a UNION
//
// microseconds.h and decimals.h have the rules of TIMESTAMP(6) and DECIMAL, which come first.
//
// `event_order`: "key, key" for first(), last() and arg_max(); empty if the rows have no time.
void convert_operands(TypedTree& typed, Node& root, std::string_view event_order);

// Replaces the conversions that TRY_CAST has become by their _quietly variants, which give NULL without a
// warning. Runs after all other steps.
void silence_tried_casts(TypedTree& typed, Node& root);

// For expressions that have their types:
void convert_condition(TypedTree& typed, Node& condition);
void convert_sort_key(TypedTree& typed, Node& key);
// `all`: the common type of all branches.
void convert_branch(TypedTree& typed, Node& branch, TypeSet all);
// Makes a REAL of what chose among INTEGERs and REALs.
void promote(TypedTree& typed, Node& number);

// Makes both sides of a comparison what they show. SQLite puts every text above every number, so `ts < 'text'` and
// `'9' > 10` would hold whatever the text says.
//
//   one side            the other                 conversion
//   a time              text, JSON                weir_time(), which fails on text that is no time
//                       a number                  seconds or milliseconds by its size
//   a date              a literal time, JSON      both become times
//   a time of day       a literal                 '9:30' is '09:30:00'
//   JSON                a number                  text is read as a number
//                       text                      a number or true is read as the text that says it
//                       a BOOLEAN                 "true" is true
//                       a parameter               if its value is not known yet, chosen by that value at run time
//   a number            text                      text is read as a number
//   date - date         a length of time          its days become a length of time
//   JSON, a UUID        another way to write it   see equality.h
//
// What is certain to need no conversion stays as it is, so that scans can prune by it. Other pairs keep SQLite's
// meaning (operand_types.h). In SEMANTICS 2, what was converted once stays as it is: a CHECK is read again from its
// printed text.
void convert_comparisons(TypedTree& typed, Node& root);

// `bucket(ts, '1h') = x` says something of ts that a scan can prune by: x <= ts < x + 1h. The comparison stays, and
// gets those bounds beside it, so no row's answer changes.
void add_index_bounds(TypedTree& typed, Node& condition);

}  // namespace weir::sql::binder

// Whether two expressions or two queries have the same tree, so that they differ at most in what an SQL formatter
// changes: spaces, comments, quotes, redundant parentheses, optional words such as AS, and the spelling of keywords,
// functions and types. Texts that only compute the same, such as a + b and b + a, are different.
#pragma once

#include "sql/statement.h"

#include <string_view>

namespace weir::sql {

// How both texts are read.
struct SqlReading {
    int semantics = view_semantics;  // of the stored definition, which chooses the grammar
    // A bare name may be a member of an event, so its letter case counts. The case always counts in a name with dots,
    // and in the name of a query's column.
    bool has_bare_members = true;
};

// A text that does not parse, such as an empty one, only equals itself.
bool is_same_expression(std::string_view a, std::string_view b, SqlReading reading = {});
bool is_same_query(std::string_view a, std::string_view b, SqlReading reading = {});

}  // namespace weir::sql

// Whether two expressions or two queries have the same tree, so that they differ at most in what an SQL formatter
// changes: spaces, comments, quotes, redundant parentheses, optional words such as AS, and the spelling of keywords,
// functions and types. From SEMANTICS 4 on, the sides of a comparison, the place of its NOT and the spelling of an
// interval do not count either. Other texts that only compute the same, such as a + b and b + a, are different.
#pragma once

#include "base/semantics_rules.h"
#include "sql/view_statements.h"

#include <string>
#include <string_view>

namespace weir::sql {

// How both texts are read.
struct SqlReading {
    int semantics = semantics_newest;  // of the stored definition, which chooses the grammar
    // A bare name may be a member of an event, so its letter case counts. The case always counts in a name with dots,
    // and in the name of a query's column.
    bool has_bare_members = true;
    // The name or alias of an expression's only source, so that s.a equals a. A query has its own in its FROM.
    std::string_view qualifier = {};
    // A source may have a column with COLLATE. The left side of a comparison then chooses the collation.
    bool has_collations = false;
};

// A text that does not parse, such as an empty one, only equals itself.
bool is_same_expression(std::string_view a, std::string_view b, SqlReading reading = {});
bool is_same_query(std::string_view a, std::string_view b, SqlReading reading = {});

// Whether the query has a COLLATE. One that does not parse may have one.
bool may_have_collation(std::string_view query);
// Returns the expression with `a` for each `qualifier.a`.
std::string without_qualifier(const std::string& expression, std::string_view qualifier);

}  // namespace weir::sql

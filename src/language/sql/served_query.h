// Questions about the text of a query that is served at an address. They need no catalog.
#pragma once

#include "base/result.h"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

struct ListParameter {
    std::string name;       // with its colon
    std::string_view type;  // of its elements, as CAST names it
};

// A list is bound as one JSON array. Returns the query with a subquery of the elements in each `IN (:list)`.
// Errors: those of the parser; invalid_argument, if a list stands where its JSON would be taken for one value.
Result<std::string> with_list_subqueries(std::string_view query, std::span<const ListParameter> lists);

// Whether `condition` is one expression that reads nothing but parameters. Errors: invalid_argument.
Status check_parameter_condition(std::string_view condition);

// Checks the functions and types of a query without tables. Errors: invalid_argument, also for what is only a warning
// in other queries, because nobody would see the warnings of a CHECK.
Status check_types_strictly(std::string_view query);

// Returns the expressions that have no alias, and whose SQL may therefore be the name of a column of the result.
std::vector<std::string> unnamed_columns(std::string_view query);

}  // namespace weir::sql

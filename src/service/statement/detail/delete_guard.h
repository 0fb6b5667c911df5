// Refuses a DELETE or UPDATE in which a wrong name is valid SQL, and matches more than its author meant.
#pragma once

#include "statement/detail/run.h"

#include <functional>
#include <string>
#include <string_view>

namespace weir::statement {

struct SearchedCondition {
    std::string query;  // a SELECT over the target, which ends with the condition
    std::string_view condition;
    std::string joined_target = {};  // what a DELETE with USING calls its target; empty: another statement
    bool has_matches = false;
    bool has_warnings = false;  // of the search
};

using RunQuery = std::function<Status(const std::string& text, const EachRow::OnRow& on_row)>;

// Errors: those of `run_query`, and invalid_argument with one of two reasons.
// - ambiguous_column: a subquery selects an unqualified name that its own FROM lacks, or a column hides a member in a
//   join that compares it with itself, or reads nothing of the target.
// - no_such_column: the condition has matches, and names a member that no event has, without an arrow. Either a similar
//   name exists, or the condition may match events because they lack the member.
Status guard_deletion(const SearchedCondition& searched, const catalog::CatalogSnapshot& visible,
                      const RunQuery& run_query);

}  // namespace weir::statement

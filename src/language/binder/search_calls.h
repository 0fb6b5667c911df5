// Replaces the calls of search() in a text, before anything else reads it.
#pragma once

#include "base/result.h"
#include "binder/binder.h"
#include "binder/reads.h"
#include "binder/search.h"
#include "record/session_zone.h"
#include "syntax/tree.h"

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// Ends the error of a term that may be pasted text.
inline constexpr std::string_view quoting_advice = ". To search for the term as text, put all of it in double quotes";

bool calls_search(const syntax::Tree& tree);
bool is_in_search(const syntax::Tree& tree, std::int64_t position);

// As compile_search(). A time without an offset is in `zone`, or else in the zone of the query.
Result<Search> compile_search_in(const std::optional<record::SessionZone>& zone, std::string_view text,
                                 const TableShape& shape, const std::string& prefix, Periods periods = Periods::whole);

// `tree` is that of `text`, and `calls` are the binder's. Errors: invalid_argument with a position.
Result<ExpandedSearches> expand_searches(std::string_view text, const syntax::Tree& tree,
                                         const binder::SearchCalls& calls, std::span<const Argument> arguments = {},
                                         Periods periods = Periods::whole);

// Replaces each search() in one expression of a flow. If that does not parse, it stays unchanged, and the planner
// reports the error.
Status write_searches(std::string& text, Places& places, const std::vector<NamedShape>& sources, Periods periods);

// A field that a search in quotes names.
struct SearchedField {
    const syntax::Expr* search = nullptr;
    TextSpan place;  // within the search
    std::string name;
    std::string table;   // empty: a subquery
    std::string column;  // which the name is or begins with; empty: none
};
std::vector<SearchedField> searched_fields(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find);

// Returns the query with the new names in its searches. Errors: as renamed_in_query().
Result<std::string> renamed_in_searches(std::string_view text, const FindShape& find, const Renaming& renaming);

}  // namespace weir::sql

// The binder's doubts about what does not run as a query: the SELECT of a flow, and the values of a change.
#pragma once

#include "base/warning.h"
#include "binder/rewrite.h"
#include "syntax/tree.h"

#include <optional>
#include <string_view>

namespace weir::sql::binder {

// Binds the query as a flow of this SEMANTICS reads it. The result has no SQL, but its other members are set.
RewrittenQuery flow_as_query(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find,
                             int semantics);

// Whether a subquery for one value may give several rows, which refuses its statement when that happens.
bool may_give_several_rows(const syntax::Expr& subquery);

// Returns a doubt if the column does not take a value of this type.
// The types are those of a TableShape, or of a result.
std::optional<Warning> assignment_doubt(std::string_view column, std::string_view column_type,
                                        std::string_view value_type);

}  // namespace weir::sql::binder

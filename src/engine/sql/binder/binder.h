// Binds a syntax tree: finds what its names mean, gives each expression a type, converts operands where their types
// differ, and prints the result as SQL for SQLite. Private to sql/.
//
// Each expression takes the three steps of steps.h. Before SEMANTICS 3 it takes only the last.
#pragma once

#include "base/result.h"
#include "sql/reads.h"
#include "sql/rewrite.h"
#include "syntax/tree.h"

#include <span>
#include <string>

namespace weir::sql::binder {

// `query` ends the statement. What stands before it is copied. Its column types are those of a TableShape.
Result<RewrittenQuery> bind_query(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find,
                                  std::span<const Argument> arguments, std::string_view zone = {});
Result<BoundExpression> bind_expression(const syntax::Tree& tree, const syntax::Expr& expr, const TableShape& shape,
                                        int semantics, Role role);
// Only writes out the names that read members. `aliases` are names outside of aggregates.
Result<Placed> bind_members(const syntax::Tree& tree, const syntax::Expr& expr, std::span<const TableShape> sources,
                            std::span<const std::string> aliases);

// These only tell what is read, also where binding fails. `is_view`: the query is that of a materialized view.
Reads query_reads(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find, bool is_view);
std::vector<TimeBucket> query_buckets(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find);
Reads expression_reads(const syntax::Tree& tree, const syntax::Expr& expr, std::span<const NamedShape> sources);

}  // namespace weir::sql::binder

// Binds a syntax tree: finds what its names mean, gives each expression a type, converts operands where their types
// differ, and prints the result as SQL for SQLite.
//
// Each expression takes the three steps of steps.h. Before SEMANTICS 3 it takes only the last.
#pragma once

#include "base/result.h"
#include "binder/reads.h"
#include "binder/rewrite.h"
#include "syntax/tree.h"

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <utility>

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
TableShape query_shape(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find);  // of its result

// Where a call of search() stands.
struct SearchCall {
    std::vector<NamedShape> sources;  // of its SELECT
    bool is_filter = false;           // it is a condition of its clause, so NULL counts as false
};
using SearchCalls = std::map<std::size_t, SearchCall>;  // by token
SearchCalls query_searches(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find, bool is_view);

// What a name stands for. A column that has passed a star is still that of its table.
struct Meaning {
    enum class Kind : std::uint8_t { nothing, column, member, alias, join };
    Kind kind = Kind::nothing;
    std::size_t entry = 0;    // the token of its entry in FROM
    std::string table = {};   // empty: a subquery or a function
    std::string column = {};  // of a member: the one that has it. Of USING and NATURAL: all that they compare
    bool is_ambiguous = false;
};
// By token and name. Where a star's columns get names by their positions, those names are included.
using Meanings = std::map<std::pair<std::size_t, std::string>, Meaning>;
Meanings query_meanings(const syntax::Tree& tree, const syntax::Query& query, const FindShape& find);

}  // namespace weir::sql::binder

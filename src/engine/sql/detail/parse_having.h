// What the names in HAVING and in computed columns mean: GROUP BY terms, items of the SELECT list, aggregates. Private
// to sql/.
#pragma once

#include "base/result.h"
#include "sql/detail/cursor.h"
#include "sql/statement.h"

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace weir::sql {

struct HavingNames {
    // Cursor::key of each of the view's keys, and AggregateCall::key of each of its aggregates, in their order.
    std::vector<std::string> keys;
    std::vector<std::string> aggregates;
    // Adds a bound of the window to the view's keys; its index. Null: the view has no window.
    std::function<int(TokenSpan span)> add_bound;
};

enum class RowClause : std::uint8_t { column, having };

// An expression over the view's row, in pieces. Adds to view.inner_aggregates and to `names`. HAVING can also name the
// items; a GROUP BY term goes before an item's name, as everywhere in a view. Errors: invalid_argument, unsupported.
Result<std::vector<RowPiece>> resolve_row(Cursor& cursor, const syntax::Expr& expr, RowClause clause,
                                          HavingNames& names, CreateView& view);

}  // namespace weir::sql

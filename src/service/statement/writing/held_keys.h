// Finds a transaction's held rows of a table by their keys. So a statement that names a key decodes only that row, and
// a transaction's cost grows with the number of its statements, and not with its square.
//
// Errors: those of decode_rows(), and the rejection of a held row that no longer fits the table.
#pragma once

#include "statement/detail/run.h"
#include "syntax/tree.h"

#include <optional>
#include <span>
#include <string>
#include <vector>

namespace weir::statement {

// Brings HeldRows::index up to date. It decodes only the rows that have come since the last call.
Status index_held_rows(const Context& context, const record::StreamPtr& table, const HeldRows& held);

using PackedKeys = std::vector<std::string>;  // as from packed_key(), each once

// Returns the last held row of each key in the order of their arrival, with `_deleted` as its last value. If `keys` are
// given, it returns only their rows. It also updates the index.
Result<query::OwnedRows> last_held_rows(const Context& context, const record::StreamPtr& table, const HeldRows& held,
                                        const std::optional<PackedKeys>& keys = std::nullopt);

// Returns the value of a constant whose comparison with this column converts nothing.
std::optional<query::OwnedValue> key_constant(const record::Column& column, const syntax::Expr* expr,
                                              std::span<const query::OwnedValue> parameters);

// Returns the packed key of the only row that can meet this condition over the table alone, if the condition compares
// each key column with a constant of the column's own type. Parameters are written as ?1.
std::optional<std::string> fixed_key(const record::Stream& table, const std::string& condition,
                                     std::span<const query::OwnedValue> parameters);

}  // namespace weir::statement

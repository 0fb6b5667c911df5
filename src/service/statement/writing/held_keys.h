// Finds a transaction's held rows of a table by their keys. So a statement that names a key decodes only that row, and
// a transaction's cost grows with the number of its statements, and not with its square.
//
// In a stream with a DEDUP KEY, the key is the event's id. There, HeldRows::seen has the ids of the events that ON
// CONFLICT or RETURNING has reported as new, so that COMMIT fails if another client stores one of them first.
//
//   seen   for each such event: fingerprint of its id u64, u64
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

// These take valid events of a stream with a DEDUP KEY, one in each line.
// Returns those whose ids the transaction does not hold yet. `earlier` may be null. It also updates the index.
Result<std::string> without_held_ids(const Context& context, const record::StreamPtr& stream, const HeldRows* earlier,
                                     const std::string& lines);
// Returns those that the stream would store now. It costs a dry run for every limits::answer_list_max events.
Result<std::string> without_duplicates(const Context& context, const record::StreamPtr& stream,
                                       const std::string& lines);

std::int64_t seen_id_count(const HeldRows& held);
// Errors: id_was_taken(), if the stream has one of the ids of HeldRows::seen by now; those of a dry run.
Status check_seen_ids(const Context& context, const record::StreamPtr& stream, const HeldRows& held);
Error id_was_taken(const record::Stream& stream);  // conflict with Reason::row_changed

}  // namespace weir::statement

// The rows of a table as values, and how a statement writes rows that depend on the ones that it has read.
//
// Nothing is locked. The new rows go to the leader with the index at which the old ones were read, and it refuses them
// if one of their keys may have changed since (replica/row_changes.h). A statement then runs again. A transaction
// cannot, so it compares the present rows with HeldRows::seen, and fails only if they differ.
//
//   seen   for each row: its key's values (packed_values.h) | fingerprint of the row u64, u64; 0: there was none
#pragma once

#include "query/tables.h"
#include "record/columns.h"
#include "statement/detail/run.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::statement {

using ValueSpan = std::span<const store::Value>;

// The name under which a query finds the rows that a statement brings along.
inline constexpr const char* brought_table = "sys.statement_rows";
// A column's type there. As TEXT, a UUID would compare differently.
std::string brought_type(const record::Column& column);

// A column's type, and one of its values, as the result of a query has them.
std::string result_type(const record::Column& column);
query::OwnedValue result_value(const record::Schema& schema, const record::ColumnBatch& batch, std::size_t place,
                               std::size_t row);
std::vector<store::Value> borrowed_row(const std::vector<query::OwnedValue>& row);

struct DecodedRows {
    query::OwnedRows rows = {};           // of the good events, with `_deleted` as their last value
    std::optional<Error> rejection = {};  // of the first other one
};
Result<DecodedRows> decode_rows(const DecodeLines& decode, const record::StreamPtr& table, const std::string& lines);
inline Result<DecodedRows> decode_rows(const Context& context, const record::StreamPtr& table,
                                       const std::string& lines) {
    return decode_rows(context.decode, table, lines);
}

std::string packed_key(const record::Stream& table, ValueSpan row);
std::string listed_columns(const record::Stream& table, std::string_view alias);                   // t."a", t."b"
std::string same_key(const record::Stream& table, std::string_view left, std::string_view right);  // l."a" = r."a"

// `key` comes from packed_key(). An empty `row`: the table had none with that key.
void add_seen(const Context& context, std::string& seen, std::string_view key, ValueSpan row);

// Waits until this node shows all that is committed, and returns an index that every later query includes.
// Errors: recovering.
Result<LogIndex> begin_reading(const Run& run);
// Runs a query in this shard, as of `read_at` or later. `brought` may be null.
Result<query::QuerySummary> read_table(const Run& run, LogIndex read_at, std::string text,
                                       const query::TableRows* brought, RowTaker& rows);
// Says whether the table has exactly the rows of `seen` for its keys.
Result<bool> has_seen_rows(const Run& run, const record::Stream& table, std::string_view seen, LogIndex read_at);
// Waits for the change that has refused a request, and a little longer after each further `attempt`.
// Errors: conflict with Reason::row_changed, if the statement has tried for too long.
Status wait_to_retry(const Run& run, const record::Stream& table, LogIndex changed, int attempt);

// Returns what the leader must know to store these rows. Errors: building, if too many keys wait for their erasure.
Result<replica::RowsRead> rows_read_of(const Context& context, const auth::Caller& caller, const HeldRows& rows);
// Stores held rows that have `seen` or `erasure`. The outcome has Reason::row_changed if one of those has changed.
replica::IngestOutcome store_if_unchanged(const Run& run, const record::StreamPtr& table, const HeldRows& rows);

}  // namespace weir::statement

// What the files that parse statements share. Private to sql/.
#pragma once

#include "base/result.h"
#include "sql/parse/cursor.h"
#include "sql/statement.h"

#include <functional>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace weir::sql {

constexpr std::string_view ignored_order_warning =
    "ORDER BY without LIMIT is ignored, because the rows of a view have no order; sort when you query the view";

// parse.cc. [IF NOT EXISTS] name, checked by check_name: the name, and whether those words stand before it.
Result<std::pair<std::string, bool>> parse_new_name(Cursor& cursor, std::string_view what, bool or_replace = false);
// Binds the CHECKs from column `first` on, once all columns are known, because a CHECK may name those behind it. One
// that means the same in SEMANTICS 2 gets 2, which its definition need not state. `is_settled`: their SEMANTICS have
// been chosen, and what they say after PRINTED does not count. Errors: as bind_expression, with the place in the
// statement.
Status rewrite_checks(CreateStream& stream, std::size_t first, bool is_settled);

// parse_stream.cc. The cursor stands behind STREAM or TABLE. Leaves it at what follows the statement.
Result<CreateStream> parse_create_stream(Cursor& cursor, bool is_table, bool or_replace);
Result<std::optional<bool>> parse_set_protected(Cursor& cursor);  // nothing: another clause stands here
// A column as CREATE STREAM has it; `if_not_exists` and `position` are the caller's.
Result<bool> parse_on_or_off(Cursor& cursor);
Result<AlterStream::NewColumn> parse_column(Cursor& cursor);
// The cursor stands behind the words that say `kind`, one that has a value.
Result<AlterStream::NewColumn> parse_column_part(Cursor& cursor, AlterStream::ColumnChange::Kind kind,
                                                 const std::string& name);
Result<std::int64_t> parse_size(Cursor& cursor);                // '50GB' behind MAX
Result<std::int64_t> parse_retain(Cursor& cursor);              // 7d or FOREVER behind RETAIN
Result<std::vector<NameAt>> parse_primary_key(Cursor& cursor);  // (a, b) behind PRIMARY KEY
// The path that a column has when it names none.
std::vector<record::PathStep> default_path(std::string_view column);

// customer_clause.cc. Returns nullopt if the cursor is not at PER CUSTOMER or FOR ALL CUSTOMERS.
Result<std::optional<CustomerClause>> parse_customer_clause(Cursor& cursor);
// Parses the optional PROTECTED and customer clauses between a flow's name and AS, in either order.
Status parse_clauses_of_name(Cursor& cursor, bool& is_protected, CustomerClause& customers);
// Parses the optional TRANSLATED right before AS (origin.h).
Status parse_origin(Cursor& cursor, std::string& origin);

// canonical.cc. Returns a column as a stored definition has it, without its history.
std::string column_text(const record::Column& column);
std::string item_text(const CreateView& view, const ViewItem& item);  // its expression, without the alias

// alter.cc. The cursor stands behind ALTER STREAM.
Result<AlterStream> parse_alter_stream(Cursor& cursor);
// alter_columns.cc. The cursor stands at ALTER, RENAME or DROP.
// Reads one NUMBER or WAS of a stored column, and writes all that it has.
Status parse_column_history(Cursor& cursor, record::Column& column);
std::string column_history_text(const record::Schema& schema, std::size_t column);
Result<AlterStream::ColumnChange> parse_column_change(Cursor& cursor);
// Checks what only ALTER TABLE asks of a statement, and gives it what that implies.
Result<AlterStream> table_alteration(const CreateStream& table, AlterStream statement);
Status change_column(CreateStream& stream, const AlterStream::ColumnChange& change, bool migrates);
// Whatever their names and CHECKs are. `b` may have gained paths.
bool reads_alike(const record::Column& a, const record::Column& b);
// The same for the EVENT TIME, which may gain or lose DEFAULT now(), because that changes no stored event.
bool reads_time_alike(const record::Column& a, record::Column b);
// masks.cc. ('$.path' AS HASH, ...)
Result<std::vector<record::Mask>> parse_masks(Cursor& cursor);
// Reads an ADD MASK or a DROP MASK into `alter`. False: neither is at the cursor.
Result<bool> parse_mask_change(Cursor& cursor, AlterStream& alter);
// Gives each path of a column the masks of its other paths. Errors: too_large.
Status extend_masks(record::Schema& schema);
// Whether something at `path` is masked, and not in the same way as in the column.
bool has_other_mask(const std::vector<record::Mask>& masks, const record::ColumnPath& path,
                    const record::Column& column);
// Whether the columns can read what the masks leave. Errors: invalid_argument.
Status check_masks(const CreateStream& stream);
// Applies the statement's clauses about masks, and gives a masked column of `before` its masks at a new path.
// Errors: conflict, invalid_argument, too_large.
Status change_masks(CreateStream& stream, const record::Schema& before, const AlterStream& statement);
// topic.cc. ('name' = 'value', 'other' = DEFAULT)
Result<std::vector<ConfigChange>> parse_configs(Cursor& cursor);
// Stores checked topic configs, or turns them into the clauses that they stand for (topic.h).
void configure(CreateStream& stream, const std::vector<ConfigChange>& changes);
// Makes a stream that was compacted go on naming its cleanup.policy, if its tombstones break a NOT NULL or are missing
// from its dedup index (Schema::may_have_tombstones).
void remember_tombstones(record::Schema& schema);
// Whether the stream's other clauses go with ON ERROR KEEP and with its topic configs. Errors: invalid_argument.
Status check_topic_clauses(const CreateStream& stream);

// parse_view.cc. The cursor stands behind VIEW.
Result<CreateView> parse_create_view(Cursor& cursor, bool or_replace);
std::size_t view_query_end(const Cursor& cursor, std::size_t first);  // the token behind a query that begins there
// foreign_view.cc. The cursor stands behind VIEW. Nothing: the statement has no such clause, and the cursor stays.
Result<std::optional<CreateView>> parse_foreign_view(Cursor& cursor, bool or_replace);
// foreign_tokens.cc. Returns the statement without #>, #>> and a needless LATERAL, or nothing if it has none.
Result<std::optional<std::string>> respell_foreign_tokens(std::string_view text, std::span<const Token> tokens);
bool is_path_operator(const Token& token);
// parse_alter_view.cc. The cursor stands behind ALTER, or behind REVISION.
Result<Statement> parse_alter_view(Cursor& cursor);
Status parse_view_history(Cursor& cursor, CreateView& view);
std::string view_history_text(const CreateView& view);  // " REVISION ...", or nothing
// parse_window.cc. Fills the view's stream and window from what follows FROM. Errors: invalid_argument, unsupported.
Status parse_source(Cursor& cursor, CreateView& view);
// The cursor stands at OFFSET, which may also be one of the clauses at the end.
Status parse_offset(Cursor& cursor, ViewWindow& window);
Result<std::int64_t> parse_fixed_length(Cursor& cursor, std::string_view after);  // 1h, 1 HOUR or INTERVAL '1 hour'

// parse_having.cc
struct HavingNames {
    // Cursor::key of each of the view's keys, and AggregateCall::key of each of its aggregates, in their order.
    std::vector<std::string> keys;
    std::vector<std::string> aggregates;
    // Adds a bound of the window to the view's keys; its index. Null: the view has no window.
    std::function<int(TokenSpan span)> add_bound;
    std::uint32_t revision = 0;  // of the column that is being resolved; 0 for HAVING
    // Where a computed column has read the alias of an earlier item: the token, and that item.
    std::vector<std::pair<std::size_t, std::size_t>> aliases = {};
};

enum class RowClause : std::uint8_t { column, having };

// An expression over the view's row, in pieces. Adds to view.inner_aggregates and to `names`. HAVING can also name the
// items; a GROUP BY term goes before an item's name, as everywhere in a view. Errors: invalid_argument, unsupported.
Result<std::vector<RowPiece>> resolve_row(Cursor& cursor, const syntax::Expr& expr, RowClause clause,
                                          HavingNames& names, CreateView& view);

// parse_flow.cc. The cursor stands behind the first source of a FROM. Errors: invalid_argument, unsupported.
Status parse_joins(Cursor& cursor, const std::string& stream, std::string& alias, std::vector<Join>& joins);
// The cursor stands behind AS. Leaves it at the end of the statement.
Result<ChainRebuild> parse_chain_rebuild(Cursor& cursor);  // what follows REBUILD
Result<FlowQuery> parse_flow_query(Cursor& cursor, bool is_table);
// The cursor stands at FROM TOPIC. `stream` has the columns that the statement lists, if any.
Result<FlowQuery> parse_from_topic(Cursor& cursor, const CreateStream& stream);
Result<FlowQuery> parse_changes_of(Cursor& cursor, const CreateStream& stream);  // the same, behind AS CHANGES
// The cursor stands behind SEMANTICS 4. Empty: no PRINTED follows.
Result<std::vector<Printed>> parse_printed(Cursor& cursor);
Result<std::string> parse_printed_text(Cursor& cursor);

// `alias.column`
inline bool is_qualified_name(const Cursor& cursor, TokenSpan span) {
    return span.last == span.first + 3 && cursor.token(span.first).is_name() && cursor.token(span.first + 1).is(".") &&
           cursor.token(span.first + 2).is_name();
}

// parse_alert.cc and parse_connector.cc. The cursor stands at the first token of a statement.
bool begins_alert(const Cursor& cursor);
Result<ChangeAlert> parse_alert(Cursor& cursor);

// refresh.cc. Nothing: the statement has no REFRESH EVERY.
Result<std::optional<CreateView>> parse_refreshed_view(Cursor& cursor, bool or_replace);
// parse_view.cc. Gives a row view its columns and its key, from what the definition stores of them.
void read_printed_columns(CreateView& view);

// parse_index.cc. These take the whole text of a statement.
bool begins_index(std::string_view text);
Result<Statement> parse_index(std::string_view text);

// parse_saved.cc
bool begins_saved(const Cursor& cursor);
Result<ChangeSaved> parse_saved(Cursor& cursor);
bool begins_connector(const Cursor& cursor);
Result<ChangeConnector> parse_connector(Cursor& cursor);

}  // namespace weir::sql

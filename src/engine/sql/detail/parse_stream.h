// CREATE STREAM and CREATE MATERIALIZED VIEW behind their first words. Private to sql/.
#pragma once

#include "base/result.h"
#include "sql/detail/cursor.h"
#include "sql/statement.h"

namespace weir::sql {

// The cursor stands behind STREAM or TABLE. Leaves it at what follows the statement.
Result<CreateStream> parse_create_stream(Cursor& cursor, bool is_table);
// The cursor stands behind ALTER STREAM.
Result<AlterStream> parse_alter_stream(Cursor& cursor);
// A column as CREATE STREAM has it; `if_not_exists` and `position` are the caller's.
Result<AlterStream::NewColumn> parse_column(Cursor& cursor);
// The cursor stands behind the words that say `kind`, one of the first four.
Result<AlterStream::NewColumn> parse_column_part(Cursor& cursor, AlterStream::ColumnChange::Kind kind,
                                                 const std::string& name);
// alter_columns.cc. The cursor stands at ALTER, RENAME or DROP.
Result<AlterStream::ColumnChange> parse_column_change(Cursor& cursor);
Status change_column(CreateStream& stream, const AlterStream::ColumnChange& change);
bool reads_alike(const record::Column& a, const record::Column& b);  // whatever their names and CHECKs are
// masks.cc. ('$.path' AS HASH, ...)
Result<std::vector<record::Mask>> parse_masks(Cursor& cursor);
std::string masks_text(const std::vector<record::Mask>& masks);  // " MASK (...)", or nothing
// Whether the columns can read what the masks leave. Errors: invalid_argument.
Status check_masks(const CreateStream& stream);
Status set_masks(CreateStream& stream, std::vector<record::Mask> masks);  // errors: conflict
// parse_insert.cc. The cursor stands behind INSERT.
Result<Insert> parse_insert(Cursor& cursor, std::string_view text);
// '50GB' behind MAX.
Result<std::int64_t> parse_size(Cursor& cursor);
// ('name' = 'value', 'other' = DEFAULT)
Result<std::vector<ConfigChange>> parse_configs(Cursor& cursor);
// Stores checked topic configs, or turns them into the clauses that they stand for (topic.h).
void configure(CreateStream& stream, const std::vector<ConfigChange>& changes);
// Whether the stream's other clauses go with ON ERROR KEEP and with its topic configs. Errors: invalid_argument.
Status check_topic_clauses(const CreateStream& stream);
// Binds the CHECKs from column `first` on, once all columns are known, because a CHECK may name those behind it. One
// that means the same in SEMANTICS 2 gets 2, which its definition need not state. `is_settled`: their SEMANTICS have
// been chosen, and what they say after PRINTED does not count. Errors: as bind_expression, with the place in the
// statement.
Status rewrite_checks(CreateStream& stream, std::size_t first, bool is_settled);
// The cursor stands behind VIEW.
Result<CreateView> parse_create_view(Cursor& cursor);

// [IF NOT EXISTS] name, checked by check_name.
Status parse_new_name(Cursor& cursor, std::string_view what, std::string& name, bool& if_not_exists);

// The path that a column has when it names none, and its text: $.name, quoted where the name is no plain word.
record::PathStep default_path_step(std::string_view column);
std::string default_path_text(std::string_view column);

}  // namespace weir::sql

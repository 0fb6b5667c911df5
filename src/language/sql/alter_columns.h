// Which column of a stream or a table is which, after ALTER has renamed, dropped or added some.
#pragma once

#include "base/format.h"
#include "base/result.h"
#include "binder/reads.h"
#include "record/schema.h"
#include "record/stream.h"
#include "sql/stream_statements.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

constexpr std::size_t earlier_defaults_max = 16;  // of one column, which can also have as many earlier lists of paths

// Whether the other type is REAL for INTEGER, or an exact DECIMAL with more digits and the same scale.
bool is_wider(const record::Column& from, const record::Column& to);
// Whether the other type is an exact DECIMAL that keeps more places. Stored events may then give other values.
bool has_more_places(const record::Column& from, const record::Column& to);
// Returns how an expression needs a column that is INTEGER only in `before`, such as "in a division". Empty: it gives
// the same number either way.
std::string integer_use(const Printed& before, const Printed& after);
// Whether events have other ids under the other definition.
bool has_new_dedup_key(const record::Schema& from, const record::Schema& to);

// What has become of one column.
struct ColumnFate {
    int index = -1;           // in the new definition; -1: it was dropped
    bool is_changed = false;  // it was dropped, or stored events now give it other values
    bool is_widened = false;  // it has only got a wider type. Of those, REAL and more places give other values
};
// Returns one for each column of `from`. Before format 5 a column is known by its name, so a renamed one was dropped.
std::vector<ColumnFate> column_fates(const record::Schema& from, const record::Schema& to, Format in_force);
// Returns the columns that have another name in `to`.
Renaming renaming_of(const record::Stream& from, const record::Schema& to);

// Gives the columns of a CREATE the numbers and the history that they have in `present`, or new numbers if
// that is null or lacks them.
void number_columns(record::Schema& schema, const record::Schema* present, bool is_table);
// Gives the DEFAULTs and paths that were just changed the stream's end offsets, and forgets those that no stored event
// has any more. False: there was no such change. Errors: too_large.
Result<bool> end_history(record::Schema& schema, const std::vector<std::int64_t>& start_offsets,
                         const std::vector<std::int64_t>& end_offsets);
// Whether some events have another DEFAULT or other paths than new ones, so that their bytes alone do not tell their
// values.
bool has_history(const record::Schema& schema);
// Errors: recovering, if the last release could not read one of the columns.
Status require_column_formats(const record::Schema& schema, Format in_force);

// Whether version 0.3 takes a flow's statement to read this column. It goes by the words. A replay before
// since::numbered_columns must refuse the same changes, so this must never change.
bool may_read_by_spelling(std::string_view statement, std::string_view column);

// For a migration that changes the key. Between these two calls, the key's columns can change as any others.
void remove_primary_key(CreateStream& table);
Status set_primary_key(CreateStream& table, const std::vector<std::string>& names);
bool has_new_primary_key(const record::Stream& from, const record::Stream& to);
std::string follow_migrations_text(bool follows);  // the clause, with a space in front

}  // namespace weir::sql

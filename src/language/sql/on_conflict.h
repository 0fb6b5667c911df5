// What an INSERT does with a key that its stream or table has already.
#pragma once

#include "base/result.h"
#include "record/stream.h"
#include "sql/change_statements.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::sql {

enum class ConflictAction : std::uint8_t {
    none,
    drop_duplicate,  // of a stream, as an INSERT does anyway
    refuse,          // of a table: the INSERT fails
    replace_row,     // of a table, as an event does
    merge,           // the result depends on the table's present rows
};

// Whether rows with these columns are changes of a table's rows, which are meant for keys that exist.
bool names_deleted_column(const std::vector<std::string>& columns);

// Errors: unsupported, and invalid_argument for an unknown column.
Result<ConflictAction> check_on_conflict(const Insert& insert, const record::Stream& target);

}  // namespace weir::sql

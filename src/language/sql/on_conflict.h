// What the ON CONFLICT clause of an INSERT means for its stream or table.
#pragma once

#include "base/result.h"
#include "record/stream.h"
#include "sql/change_statements.h"

#include <cstdint>

namespace weir::sql {

enum class ConflictAction : std::uint8_t {
    none,
    drop_duplicate,  // of a stream, as an INSERT does anyway
    replace_row,     // of a table, as an INSERT does anyway
    merge,           // the result depends on the table's present rows
};

// Errors: unsupported, and invalid_argument for an unknown column.
Result<ConflictAction> check_on_conflict(const Insert& insert, const record::Stream& target);

}  // namespace weir::sql

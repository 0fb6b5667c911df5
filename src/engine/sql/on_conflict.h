// The ON CONFLICT clause of an INSERT. It never changes what is stored: it is accepted only if it describes what the
// INSERT does anyway, which is to replace a table's whole row, or to drop a stream's duplicate.
#pragma once

#include "base/result.h"
#include "record/stream.h"
#include "sql/statement.h"

#include <cstdint>
#include <string_view>

namespace weir::sql {

enum class ConflictAction : std::uint8_t { none, do_nothing, do_update };

// Checks the clause against the stream or table, and returns its action. `insert` must have been parsed from
// `statement`. Errors: unsupported, and invalid_argument for an unknown column.
Result<ConflictAction> check_on_conflict(std::string_view statement, const Insert& insert,
                                         const record::Stream& target);

}  // namespace weir::sql

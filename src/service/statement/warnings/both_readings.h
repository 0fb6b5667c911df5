// A year or a month in a search has two readings. In the present reading it means its whole period. In the earlier
// reading, of versions before 0.8, it compares as less than each of its days. A DELETE or UPDATE changes only the rows
// that match in both readings: no more than an older version would change, and no more than a SELECT shows. SET uses
// the present reading, and raises a doubt if the earlier one would give another value.
#pragma once

#include "base/warning.h"
#include "statement/detail/run.h"

#include <optional>
#include <string>

namespace weir::statement {

struct NarrowedChange {
    std::string text;  // the statement, whose WHERE also has the earlier reading
    Warnings doubts;   // if the two readings match other rows, or give other values
};

// Returns nothing if the statement is not a DELETE or UPDATE, or if its two readings do not differ. Runs queries.
// Errors: those of queries, and of check_change() for the doubts.
Result<std::optional<NarrowedChange>> with_both_readings(const Run& run, const sql::Statement& statement);

}  // namespace weir::statement

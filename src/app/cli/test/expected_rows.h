// Rows as a test file has them: how they are read, written, and compared with a result.
//
//   page   | views | note
//   /shoes | 2     | NULL
//   "a|b"  | 1     | ""
#pragma once

#include "base/result.h"
#include "cli/client/rows.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::cli {

struct ExpectedCell {
    std::string text;
    bool is_quoted = false;  // so it is neither NULL nor a number
};
using ExpectedRow = std::vector<ExpectedCell>;

// Errors: invalid_argument.
Result<ExpectedRow> parse_expected_row(std::string_view line);

// Returns the names and then the rows, in aligned columns. No line can be taken for another kind of expectation.
std::vector<std::string> expected_lines(const RowSet& rows);

// Describes how the result differs, or returns "". The first row of `expected` has the column names; an empty
// `expected` matches any empty result. The cost is quadratic in the rows that are spelled differently on the two sides.
std::string row_differences(const std::vector<ExpectedRow>& expected, const RowSet& actual, bool is_ordered);

}  // namespace weir::cli

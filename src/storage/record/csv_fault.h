// The fault (CsvRow::fault) of a line that lacks a closing quote. It names the line up to which the quote reached.
// Pure functions.
#pragma once

#include "base/concat.h"
#include "base/number_text.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::record {

inline constexpr std::string_view open_quote_words = "a quote is not closed, and would join the rows up to line ";

inline std::string open_quote_fault(std::int64_t last_line) {
    return concat(open_quote_words, last_line);
}

// 0: it is another fault.
inline std::int64_t last_line_of_open_quote(std::string_view fault) {
    if (!fault.starts_with(open_quote_words)) return 0;
    return leading_number<std::int64_t>(fault.substr(open_quote_words.size()));
}

}  // namespace weir::record

// How a table was written, told by its first rows: what separates fields and where the header is.
// Pure functions.
#pragma once

#include "record/csv.h"
#include "record/detail/csv_splitter.h"

#include <string>
#include <string_view>

namespace weir::record {

// "Order ID" and "order_id" are the same header to a reader: without letter case, spaces and underscores.
std::string folded_name(std::string_view name);

// `sample`: the text from its first byte, without a byte order mark; `is_whole`: there is no more of it. What `options`
// say is not asked of the sample.
CsvLayout layout_of(std::string_view sample, bool is_whole, const CsvOptions& options, const CsvColumns& columns);

// The first line where it is "sep=;", which spreadsheets write and read, with its line end; else "".
std::string_view separator_line(std::string_view text);

}  // namespace weir::record

// Reads a flat Parquet file row by row, whoever wrote it (detail/column_values.h). It holds a page of each column.
// read_chunk() is faster, but only for our own files.
#pragma once

#include "parquet/reader.h"

#include <functional>
#include <optional>
#include <span>
#include <string_view>

namespace weir::parquet {

// Numbers are little-endian, and a boolean is one byte. nullopt: NULL.
using PlainValue = std::optional<std::string_view>;

// `on_row` gets a value for each column of `footer`; they last until it returns.
// Errors: corrupt (also for other encodings), and those of `read_at` and `on_row`.
Status read_rows(const Source& source, const Footer& footer,
                 const std::function<Status(std::span<const PlainValue>)>& on_row);

}  // namespace weir::parquet

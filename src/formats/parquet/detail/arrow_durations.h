// Parquet has no type for Arrow's durations. pandas, Polars and pyarrow write them as plain integers, and name the unit
// only in the footer's ARROW:schema, which is a FlatBuffer in base64 (Message.fbs and Schema.fbs of Arrow).
#pragma once

#include "parquet/reader.h"

#include <string>
#include <vector>

namespace weir::parquet::detail {

// Returns a note for each top-level column of durations. A damaged schema gives none.
std::vector<std::string> notes_of_durations(const Footer& footer);

}  // namespace weir::parquet::detail

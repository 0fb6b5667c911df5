// Reads back the records that a lossless sink has written to a Parquet file, so that they can be verified.
#pragma once

#include "adapters/target.h"
#include "base/result.h"

#include <functional>
#include <string>
#include <string_view>

namespace weir::adapters {

// Appends an event's value, key and headers as read_parquet_records() would report them. Equal records give equal text.
// Errors: corrupt.
Status append_parquet_record(std::string& out, const Row& event);

// Calls `on_record` with each row's partition and offset, and with its text in the format of append_parquet_record().
// Closes `descriptor`. Errors: corrupt, io, and those of `on_record`.
Status read_parquet_records(int descriptor, const std::function<Status(EventPlace, std::string_view)>& on_record);

}  // namespace weir::adapters

// The stored events of a batch as columns, a few MiB of events at a time: all of a batch of 76 MiB would be more.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "record/columns.h"
#include "record/json.h"
#include "record/schema.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>

namespace weir::apply {

// `take` sees each part in order while it stands in `columns`; `first` counts the batch's events before it.
// Errors: corrupt, and what `take` returns.
using TakePart = std::function<Status(std::size_t first)>;
Status decode_stored_batch(record::JsonDecoder& decoder, const record::Schema& schema, std::string_view batch,
                           record::ColumnBatch& columns, const TakePart& take, PartitionNo partition);

}  // namespace weir::apply

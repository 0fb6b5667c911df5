// What a flow's SEMANTICS says about the times of the events that it reads: which of two with the same time is the
// later one, and which ones move the watermark.
#pragma once

#include "base/ids.h"
#include "log/journal.h"
#include "record/stream.h"
#include "stream/operator.h"

#include <cstdint>
#include <optional>

namespace weir::apply {

// `columns` is the schema by which the flow decodes the stream. Returns nothing if all events move the watermark.
std::optional<stream::MissingTimes> missing_times_of(int semantics, const record::Stream& stream,
                                                     const record::Schema& columns);

// Returns the place of a batch, without its rows. A table's changes follow the table's SEMANTICS, whoever reads them.
stream::PartitionRows place_of_batch(int semantics, const record::Stream& stream, const log::JournalBatch& batch,
                                     LogIndex entry, std::int64_t append_ms);

}  // namespace weir::apply

// Decodes events for a caller that has a thread of its own, and hands them to the shard itself. Any thread.
#pragma once

#include "intake/intake.h"

#include <optional>
#include <string>

namespace weir::intake {

// `lines` is NDJSON. Nothing: it has no event. Errors: those of a Receipt about the body or the stream.
Result<std::optional<replica::IngestRequest>> decode_lines(const Parts& parts, const record::StreamPtr& stream,
                                                           std::string lines);

}  // namespace weir::intake

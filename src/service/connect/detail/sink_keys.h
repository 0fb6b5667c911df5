// Decides whether a sink with KEY can keep each row equal to the last event of its key.
#pragma once

#include "base/result.h"
#include "connect/detail/model.h"
#include "definitions/definitions.h"

namespace weir::connect {

// For a sink that begins to read a stream. Errors: invalid_argument, if the events of a key can be in several
// partitions, or if a tombstone could not delete its row.
Status check_sink_key(const apply::Definitions& present, const Definition& sink);

}  // namespace weir::connect

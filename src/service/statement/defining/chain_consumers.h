// The sinks and consumer groups of the streams that a REBUILD computes again.
#pragma once

#include "base/chain_rebuild.h"
#include "statement/detail/run.h"

#include <string>

namespace weir::statement {

// Waits until the sinks of this derived stream, and of those behind it, have written what arrived before the statement.
// Sets `rebuild.read_offsets`. Errors: conflict, if there are consumers and the statement lacks CONSUMERS FROM NOW, or
// if one of them is not ready.
Status await_consumers(const Run& run, const std::string& name, ChainRebuild& rebuild);

}  // namespace weir::statement

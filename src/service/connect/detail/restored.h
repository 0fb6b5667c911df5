// Sinks and sources of a shard that was restored.
#pragma once

#include "connect/connectors.h"
#include "connect/detail/model.h"

#include <string>
#include <vector>

namespace weir::connect {

// Returns whether this is a sink whose positions belong to an earlier log.
bool waits_after_restore(const Parts& parts, const Definition& definition);
// Returns Definition::run_base for a sink that goes on now.
std::uint64_t run_base_after_restore(const Parts& parts);
// Moves a sink to the present log, and keeps its position. Its ids get the log's number, so a target does not mistake
// new events for the lost ones that had their offsets. Returns what the user must know of the target.
// Errors: those of require_format().
Result<std::vector<std::string>> continue_after_restore(const Parts& parts, connection::Kind kind, Definition& sink);

// As Connectors::detach_all().
Status detach_connectors(const Parts& parts);

}  // namespace weir::connect

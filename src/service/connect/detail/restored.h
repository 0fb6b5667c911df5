// Sinks and sources of a shard that was restored, and sinks of a stream that an undo has brought back.
#pragma once

#include "connect/connectors.h"
#include "connect/detail/model.h"

#include <optional>
#include <string>
#include <vector>

namespace weir::connect {

// Returns whether this is a sink whose positions belong to an earlier log.
bool waits_after_restore(const Parts& parts, const Definition& definition);
// Returns Definition::run_base for a sink that goes on now.
std::uint64_t run_base_after_restore(const Parts& parts);
// Moves a sink to the present log, and keeps its position. Its ids get the log's number, so a target does not mistake
// new events for the lost ones that had their offsets. Returns what the user must know of the target.
Result<std::vector<std::string>> continue_after_restore(const Parts& parts, connection::Kind kind, Definition& sink);

// Returns the last restored entry if an undo has brought back the sink's dropped stream with its offsets.
std::optional<LogIndex> undone_until(const catalog::CatalogSnapshot& present, const Definition& sink);
// Starts the new epoch of `sink` at the position of `before`, or at the end of the restored events if that is earlier.
// The stream reuses the later offsets, so the old position alone could skip new events.
void continue_after_undo(const apply::ObjectMap& objects, const Definition& before, LogIndex restored,
                         Definition& sink);

// As Connectors::detach_all().
Status detach_connectors(const Parts& parts);

}  // namespace weir::connect

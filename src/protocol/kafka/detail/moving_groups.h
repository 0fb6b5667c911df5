// Consumer groups that move in from another cluster. Until such a group has committed here, each OffsetFetch has the
// source read its position again (catalog/mirrored_topics.h), because an older copy would make it repeat records.
// After its first commit here, the source is still asked until the promotion, because the group may have returned to
// the other cluster. That answer is optional, because a group that has moved must not depend on the source.
#pragma once

#include "catalog/catalog.h"
#include "kafka/detail/shown_groups.h"

#include <functional>
#include <set>
#include <string>

namespace weir::kafka {

// Removes the ids of those sources in whose topics the group has committed here.
void drop_sources_left(const catalog::CatalogSnapshot& present, const ShownOffsets& offsets,
                       std::set<std::string>& sources);

// Calls `done` on the loop within 20 seconds. False: the source has not stored the newest position yet.
// With `is_optional`, a source that is silent for two seconds counts as having stored it.
void await_copied_position(Broker& broker, const std::string& source_id, const std::string& group, bool is_optional,
                           const std::function<void(bool)>& done);

}  // namespace weir::kafka

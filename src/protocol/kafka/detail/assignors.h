// The server's assignors, which share the partitions of a group of the consumer protocol among its members.
//
//   uniform   Members get equally many, as far as their subscriptions allow, and as few as possible move.
//   range     Each topic is cut into ranges. So topics with equally many partitions and the same subscribers keep
//             equal partition numbers together, as a join needs.
//
// Both give the same result again when they get their own result as `before`.
#pragma once

#include "log/groups.h"

#include <string_view>
#include <vector>

namespace weir::kafka {

inline constexpr std::string_view uniform_assignor = "uniform", range_assignor = "range";

using PartitionSet = std::vector<log::GroupPartition>;  // ascending

struct Subscriber {
    const std::vector<log::GroupTopic>& streams;  // by id
    const PartitionSet& before;
};

// Null: it is not among `streams`, which are ordered by id.
const log::GroupTopic* find_stream(const std::vector<log::GroupTopic>& streams, ObjectId id);

// Gives each partition to one of its subscribers. The result is in their order.
std::vector<PartitionSet> assign_partitions(std::string_view assignor, const std::vector<Subscriber>& members);

}  // namespace weir::kafka

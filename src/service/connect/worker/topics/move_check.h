// The check of a move that VERIFY and PROMOTE share: the starts and ends of the partitions, the positions of the
// groups, and the ids of the schemas. It compares no records, because producers wait for PROMOTE.
#pragma once

#include "connect/worker/job.h"
#include "connect/worker/topics/topic_groups.h"
#include "connect/worker/topics/topic_mirror.h"
#include "connect/worker/topics/topic_schemas.h"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace weir::connect {

struct MoveFindings {
    std::int64_t missing = 0;              // offsets that Kafka has before or after those of the copy
    std::vector<std::string> losses = {};  // why a client would skip or misread records. PROMOTE refuses these
    std::vector<std::string> others = {};
    // By topic: up to ten groups whose only position here was copied from Kafka, and for which Kafka no longer has a
    // position. A deleted group looks the same as a group whose offsets have expired. So these groups keep the copied
    // position, but cannot block a promotion.
    std::map<std::string, std::vector<std::string>> gone_groups = {};
};

// Kafka's offsets and the groups must have been read just before. Errors: io, and those of log::PartitionReader.
Result<MoveFindings> check_move(Job& job, const std::vector<TopicCopy*>& copies, const TopicGroups& groups,
                                const TopicSchemas& schemas);

}  // namespace weir::connect

// The run of a source that mirrors a Kafka cluster, and what its parts share.
//
//   topic_mirror.cc       finds the topics, follows their settings, and promotes them
//   topic_batches.h       stores records at their own offsets
//   topic_schemas.h       imports the registry
//   topic_groups.h        copies the positions of consumer groups
//   move_check.h          checks offsets, groups and schemas, for VERIFY and PROMOTE
//   topic_comparison.h    compares records, for VERIFY and to notice a topic that was recreated
//
// The source keeps no position of its own: each partition goes on where its stream ends. Owner: the process's main
// thread.
#pragma once

#include "connect/detail/model.h"

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace weir::connect {

struct TopicCopy {
    struct Partition {
        std::int64_t first = 0, end = 0;  // in Kafka, at the last look
        std::int64_t next = 0;            // all before it is stored, or waits in TopicBatches
        std::int64_t goal = 0;            // where the first copy ends
        std::int64_t awaited = 0;         // `end` at the last VERIFY
        std::int64_t checked = 0;         // `next` at the last check for a recreated topic
    };
    MirroredTopic topic, saved;
    std::vector<Partition> partitions;  // empty: it is neither read nor promoted

    bool is_read() const { return topic.state == TopicState::copying || topic.state == TopicState::running; }
    ObjectId stream() const { return ObjectId::from_packed(topic.stream_id); }
};
using TopicCopies = std::map<std::string, TopicCopy, std::less<>>;  // by name

}  // namespace weir::connect

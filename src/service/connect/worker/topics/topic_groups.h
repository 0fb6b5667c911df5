// Copies the positions of consumer groups in the mirrored topics, until a group has committed in one of them here.
//
// All groups are copied in turn, for monitoring and in case Kafka is lost. A group that arrives is copied once more,
// after its request (catalog/mirrored_topics.h). It may start when its members have left Kafka, and the streams
// have reached its position. Errors: io.
#pragma once

#include "adapters/kafka_cluster.h"
#include "connect/worker/job.h"
#include "connect/worker/topics/topic_mirror.h"

#include <cstdint>
#include <map>
#include <string>

namespace weir::connect {

class TopicGroups {
  public:
    // The arguments must outlive this object.
    TopicGroups(Job& job, adapters::KafkaCluster& cluster, const TopicCopies& copies)
        : job_(job), cluster_(cluster), copies_(copies) {}

    Status begin();
    Status step();  // answers requests, and copies a few other groups
    Status copy_all();

  private:
    struct Local;
    Result<Local> read_local(const std::string& group) const;
    Result<bool> copy(const std::string& group, bool is_active);  // true: it may start here
    Result<MovingGroup> copy_position(const std::string& group, const Local& local);
    Status copy_due(std::int64_t until_us);
    Status begin_round();

    Job& job_;
    adapters::KafkaCluster& cluster_;
    const TopicCopies& copies_;
    std::map<std::string, MovingGroup> groups_;
    std::map<std::string, bool> due_;  // the rest of this round, as KafkaCluster::groups() has them
    std::string saved_;
    std::int64_t next_round_us_ = 0;
};

}  // namespace weir::connect

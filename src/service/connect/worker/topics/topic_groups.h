// Copies the positions of consumer groups in the mirrored topics, until a group has committed in that topic here.
//
// All groups are copied in turn, for monitoring and in case Kafka is lost. A group that arrives is copied once more,
// after its request (catalog/mirrored_topics.h). It may start when its members have left Kafka, and the streams
// have reached its position.
//
// A group has gone back to Kafka if its position there has changed, and is ahead of its own commits here. Before the
// promotion, offsets mean the same on both sides, so it is then copied like one that has never moved. Errors: io.
#pragma once

#include "adapters/kafka_cluster.h"
#include "connect/worker/job.h"
#include "connect/worker/topics/topic_mirror.h"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::connect {

class TopicGroups {
  public:
    // The arguments must outlive this object.
    TopicGroups(Job& job, adapters::KafkaCluster& cluster, const TopicCopies& copies)
        : job_(job), cluster_(cluster), copies_(copies) {}

    Status begin();
    Status step();  // answers requests, and copies a few other groups
    Status copy_all();

    const std::map<std::string, MovingGroup>& listed() const { return groups_; }
    const std::map<std::string, std::string>& failures() const { return failures_; }  // by group: why it is not copied
    // Whether `topic` is mirrored and Kafka has no position of `group` in it. Valid after copy_all().
    bool is_gone(const std::string& group, const std::string& topic) const;

  private:
    struct Local;
    Result<Local> read_local(const std::string& group) const;
    using Positions = std::vector<adapters::PartitionOffset>;
    Result<bool> copy(const std::string& group, bool is_active, bool is_arriving);  // true: it may start here
    void notice_return(const Positions& positions, bool is_arriving, Local& local, MovingGroup& group) const;
    Status copy_position(const Positions& positions, const Local& local, MovingGroup& group) const;
    Status copy_due(std::int64_t until_us);
    Status begin_round();

    Job& job_;
    adapters::KafkaCluster& cluster_;
    const TopicCopies& copies_;
    std::map<std::string, MovingGroup> groups_;
    std::map<std::string, std::string> failures_;
    // By group: the mirrored topics in which Kafka has a position for it. nullopt: its positions could not be read.
    std::map<std::string, std::optional<std::set<std::string>>> topics_;
    std::map<std::string, bool> due_;  // the rest of this round, as KafkaCluster::groups() has them
    std::string saved_;
    std::int64_t next_round_us_ = 0;
};

}  // namespace weir::connect

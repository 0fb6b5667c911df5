// Asks a Kafka cluster about its topics and consumer groups. It changes nothing there.
//
// Calls block. Errors: io. Owner: one thread.
#pragma once

#include "base/result.h"
#include "connection/connection.h"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace weir::adapters {

struct TopicSettings {
    std::map<std::string, std::string> own, defaults;  // what the topic or its broker sets, and all others
    std::string error;                                 // why they cannot be read
};

struct PartitionOffset {
    std::string topic;
    std::int32_t partition = 0;
    std::int64_t offset = 0;
    std::string metadata = {};  // of a group's commit
};

// Returns strings that identify a cluster: each broker's address, and each broker's host paired with the cluster id.
// Two connections lead to the same cluster if they share any of these strings. The cluster id alone is not enough,
// because container images ship with a fixed id.
Result<std::vector<std::string>> identify_brokers(const connection::Connection& connection);

class KafkaCluster {
  public:
    using Topics = std::map<std::string, std::int32_t>;  // with the numbers of their partitions
    enum class Edge : std::uint8_t { first, end };       // the end is behind the records of open transactions

    static Result<std::unique_ptr<KafkaCluster>> open(const connection::Connection& connection);
    ~KafkaCluster();

    Result<Topics> topics();
    Result<std::map<std::string, TopicSettings>> settings(const Topics& topics);
    Result<std::map<std::string, std::vector<std::int64_t>>> offsets(const Topics& topics, Edge edge);

    Result<std::map<std::string, bool>> groups();  // true: it has members
    // nullopt: an open transaction is about to change them.
    Result<std::optional<std::vector<PartitionOffset>>> positions(const std::string& group);

  private:
    struct State;
    KafkaCluster();
    std::unique_ptr<State> state_;
};

}  // namespace weir::adapters

// Creating, changing and dropping the streams behind topics. These block: call them through Broker::change().
#pragma once

#include "kafka/detail/call.h"
#include "sql/topic.h"

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::kafka {

// Where Kafka keeps the offsets of groups. Clients cannot create it, because a lag monitor that reads an empty topic of
// this name would report that no group lags.
inline constexpr std::string_view offsets_topic = "__consumer_offsets";

inline constexpr std::int8_t topic_resource = 2, broker_resource = 4;
// Where the value of a config comes from.
inline constexpr std::int8_t dynamic_topic_config = 1, static_broker_config = 4, default_config = 5;

std::vector<sql::ConfigChange> read_config_changes(Reader& in);  // an array of names and values

struct Refusal {
    Code code = Code::none;
    std::string message = {};
};
Status change_elsewhere(const Call& call, ShardId shard, std::string_view text);  // runs a statement there. Blocks

Refusal refusal_of(const Error& error);
Refusal refusal_of(Code code);  // of Call::find_topic()

// The caller's role and scope are checked before.
struct NewTopic {
    std::string_view name;
    std::int32_t partitions = 1;
    std::span<const sql::ConfigChange> configs = {};
    bool only_checks = false;
};
Refusal create_topic(const Call& call, const NewTopic& topic);
Refusal alter_topic(const Call& call, std::string_view name, std::span<const sql::ConfigChange> changes,
                    bool only_checks);
Refusal grow_topic(const Call& call, const record::Stream& stream, std::int32_t partitions, bool only_checks);

}  // namespace weir::kafka

// What the requests that carry configs share.
#pragma once

#include "kafka/wire.h"
#include "sql/topic.h"

#include <cstdint>
#include <vector>

namespace weir::kafka {

inline constexpr std::int8_t topic_resource = 2, broker_resource = 4;
// Where a value comes from.
inline constexpr std::int8_t dynamic_topic_config = 1, static_broker_config = 4, default_config = 5;

std::vector<sql::ConfigChange> read_config_changes(Reader& in);  // an array of names and values

}  // namespace weir::kafka

// The target of an MQTT source: a topic filter (MQTT 5.0, 4.7), in which a level may also be {name}. Such a level
// matches like +, and its text becomes the record's header of that name.
#pragma once

#include "base/result.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connect {

inline constexpr std::size_t mqtt_filter_bytes_max = 4096, mqtt_names_max = 32;
inline constexpr std::string_view retained_header = "retained";

struct MqttFilter {
    struct NamedLevel {
        std::string name;
        std::size_t index = 0;
    };
    std::string for_broker;  // the filter with + in place of each {name}
    std::vector<NamedLevel> named;

    // Returns the CREATE STREAM statement for a stream that stores this filter's messages.
    std::string stream_statement(const std::string& stream) const;
};

// Errors: invalid_argument.
Result<MqttFilter> parse_mqtt_filter(std::string_view text);
// Returns the level of `topic` at `index`. The result's data() is null if the topic has fewer levels.
std::string_view topic_level(std::string_view topic, std::size_t index);

}  // namespace weir::connect

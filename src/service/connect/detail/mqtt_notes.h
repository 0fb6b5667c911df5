// What an MQTT source remembers about its broker, and the resulting warning. Stored as the cursor of its position.
#pragma once

#include "adapters/mqtt_reader.h"

#include <cstdint>
#include <string>

namespace weir::connect {

struct MqttNotes {
    static constexpr std::int64_t shown_for_ms = 86'400'000;

    // Set to false just before each login. A login creates an empty session if the broker has lost the old one. After a
    // crash at that moment, the next run would find a session without a subscription.
    bool is_subscribed = false;
    std::int64_t broker_drops = -1;  // messages that the broker has dropped, for all clients; -1: never reported
    // Wall times; 0: never.
    std::int64_t dropped_ms = 0;  // when that count last grew
    std::int64_t qos_0_ms = 0;    // when a message last came at QoS 0

    static MqttNotes decode(const std::string& text);
    std::string encode() const;
    // Returns the growth of the broker's count. The first count gives 0, because it may predate the source.
    std::int64_t note_drops(std::int64_t count, std::int64_t now_ms);
    std::string warning(const adapters::MqttSession& session, std::int64_t now_ms) const;  // "": none
};

}  // namespace weir::connect

// The Kafka port, as it is configured. Plain values.
#pragma once

#include "os/address.h"

#include <cstdint>
#include <optional>

namespace weir::kafka {

struct Listener {
    std::optional<os::HostPort> address;    // an IP address or localhost; port 0: any. nullopt: the port is off
    std::optional<os::HostPort> advertise;  // nullopt: the address that a client has reached
    bool uses_tls = false;
    std::int32_t partitions = 1;  // of a topic whose creator does not say
    // What a shard stages for one transaction, and for all.
    std::uint64_t transaction_bytes = std::uint64_t{4} << 30, staged_bytes = std::uint64_t{16} << 30;
    // For the members of groups with group.protocol=consumer, which do not choose them.
    std::int64_t group_session_timeout_ms = 45'000, group_heartbeat_interval_ms = 5'000;
};

}  // namespace weir::kafka

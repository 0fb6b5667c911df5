// Where an MQTT broker listens.
#pragma once

#include "connection/connection.h"
#include "os/address.h"

#include <optional>

namespace weir::connection {

inline bool uses_mqtt_tls(const Connection& broker) {
    return broker.parts.scheme == "mqtts" || !broker.ca_file.empty() || !broker.cert_file.empty();
}

// Returns nothing unless `hosts` is one host, with or without a port. libmosquitto takes port 0 for a Unix socket.
inline std::optional<os::HostPort> mqtt_address(const std::string& hosts, bool uses_tls) {
    Result<os::HostPort> address = server_in(hosts, uses_tls ? 8883 : 1883);
    if (!address || address.value().port == 0 || hosts.find(',') != std::string::npos) return std::nullopt;
    return std::move(address).value();
}

}  // namespace weir::connection

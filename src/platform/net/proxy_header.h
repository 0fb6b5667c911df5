// The header by which a proxy names its client at the start of a connection: HAProxy's PROXY protocol.
//
//   version 1   "PROXY TCP4 SOURCE DESTINATION SOURCE_PORT DESTINATION_PORT\r\n", at most 107 bytes
//   version 2   signature (12) | version, command (1) | family, transport (1) | length (2) | addresses | options
//
// Pure functions; any thread.
#pragma once

#include "base/result.h"
#include "os/address.h"

#include <cstddef>
#include <optional>
#include <string_view>

namespace weir::net {

inline constexpr std::size_t proxy_header_bytes_max = 4096;
inline constexpr std::size_t proxy_opening_bytes = 13;  // begins_proxy_header() needs no more

// Whether these first bytes are those of a header, and so of no event.
bool begins_proxy_header(std::string_view opening);

inline constexpr const char* unexpected_proxy_header =
    "a PROXY protocol header came, which this listener does not expect: set proxy_protocol = true";

struct ProxyHeader {
    std::size_t size = 0;  // 0: it is not complete yet
    // None: the proxy's own connection, such as a health check, or a client without an IP address.
    std::optional<os::SocketAddress> client = std::nullopt;
};
// Errors: invalid_argument (`bytes` do not begin with a valid header).
Result<ProxyHeader> parse_proxy_header(std::string_view bytes);

}  // namespace weir::net

// Network addresses: parsing host:port, converting it for the kernel, and looking up host names.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <sys/socket.h>
#include <vector>

namespace weir::os {

struct HostPort {
    std::string host;  // without the brackets of an IPv6 literal
    std::uint16_t port = 0;
    std::string text() const;  // "10.0.0.1:7400", "[::1]:7400"
    bool operator==(const HostPort&) const = default;
};

// "127.0.0.1:8080", "[::1]:8080", "localhost:0". Errors: invalid_argument.
Result<HostPort> parse_host_port(std::string_view text);
// At least one character, all of them visible ASCII, as in host names, addresses and origins.
bool is_host_text(std::string_view text);
// 127.0.0.0/8, ::1 or localhost. Any other name may lead anywhere, so it is not.
bool is_loopback(std::string_view host);

// An address for bind() and connect().
struct SocketAddress {
    sockaddr_storage bytes{};
    socklen_t size = 0;
    const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&bytes); }
    HostPort host_port() const;  // host "": neither IPv4 nor IPv6
};

// Converts an IP address or localhost without a look-up. False: `address.host` is a name; use look_up().
bool parse_literal(const HostPort& address, SocketAddress& out);
// Uses the system's resolver, which can block for half a minute, so never call it on a loop. Errors: not_found (unknown
// name, or no name server answers).
Result<std::vector<SocketAddress>> look_up(const HostPort& address);

}  // namespace weir::os

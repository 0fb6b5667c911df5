// Limits the addresses that a connection may reach if a request created it. The setting outbound.allow lists the
// allowed ones, and some addresses can never be allowed. Every client checks here first, and then connects only to a
// checked address.
//
//   *                    any host          hooks.slack.com      this name       *.db.internal   the names below it
//   10.0.3.0/24          these addresses, under any name                        [fd00::/8]      the same for IPv6
//
// Each entry but * can end in :PORT. A loopback address needs an entry of its own, with its port. Any thread.
#pragma once

#include "base/result.h"
#include "os/address.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connection {

struct Outbound {
    std::vector<std::string> allow = {};
    // Where the nodes listen. The host 0.0.0.0 or :: stands for all addresses of this machine.
    std::vector<os::HostPort> nodes = {};

    std::string encode() const;  // one line
    static Outbound decode(std::string_view text);
    bool operator==(const Outbound&) const = default;
};

// Errors: invalid_argument. The detail may be empty, or else says what to write instead.
Status check_allow_entry(std::string_view entry);
bool allows_every_host(std::string_view entry);

// The next three functions fail with forbidden. If a new entry in outbound.allow would help, the error has
// Reason::host_not_allowed and that entry as its subject.
// Checks `to` without a DNS lookup. A name passes if it could resolve to an allowed address.
Status check_host(const Outbound& outbound, const os::HostPort& to);
// Checks one address of `to`. It may resolve the names of nodes, so it can block.
Status check_address(const Outbound& outbound, const os::HostPort& to, const os::SocketAddress& address);
// Looks `to` up, and checks all its addresses unless `outbound` is nullopt. Errors: also not_found (unknown name).
Result<std::vector<os::SocketAddress>> checked_addresses(const std::optional<Outbound>& outbound,
                                                         const os::HostPort& to);

}  // namespace weir::connection

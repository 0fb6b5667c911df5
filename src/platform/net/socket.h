// Bound sockets, before a loop serves them.
#pragma once

#include "base/result.h"
#include "os/address.h"
#include "os/descriptor.h"

namespace weir::net {

inline constexpr int listen_backlog = 1024;

using Socket = os::Descriptor;

struct Bound {
    os::HostPort address;  // with the real port
    Socket tcp;            // listens already, so connections queue until a loop accepts them
    Socket udp;
};

// `address`: an IP address or localhost; port 0: any. No other program can bind the port afterwards.
// Errors: io (says what to do), invalid_argument.
Result<Bound> bind_port(const os::HostPort& address, bool takes_udp);

}  // namespace weir::net

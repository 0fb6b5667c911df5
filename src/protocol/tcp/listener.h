// One port of the TCP door, as it is configured. Plain values.
#pragma once

#include "os/address.h"
#include "os/network.h"
#include "record/text_encoding.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::tcp {

enum class Format : std::uint8_t { lines, syslog };
const char* format_name(Format format);

using os::Network;
using os::source_text;

struct Listener {
    os::HostPort address;  // an IP address or localhost; port 0: any
    std::string stream;
    Format format = Format::lines;
    std::vector<Network> from;  // empty: everybody who can reach the address
    bool uses_tls = false;
    bool proxy_protocol = false;  // connections begin with a PROXY header, and `from` names the proxies
    std::uint64_t events_per_second = 0, bytes_per_second = 0;   // of all its senders together; 0: no limit
    record::TextEncoding encoding = record::TextEncoding::utf8;  // never UTF-16

    bool allows(const os::SocketAddress& sender) const;
    // A listener with TLS does not, or its senders could go around it.
    bool takes_udp() const { return format == Format::syslog && !uses_tls; }
};

}  // namespace weir::tcp

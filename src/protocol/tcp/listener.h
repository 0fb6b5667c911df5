// One port of the TCP door, as it is configured. Plain values.
#pragma once

#include "base/result.h"
#include "os/address.h"

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::tcp {

enum class Format : std::uint8_t { lines, syslog };
const char* format_name(Format format);

// A range of IP addresses. IPv4 is kept as ::ffff:a.b.c.d, which is also how a socket on [::] reports it.
class Network {
  public:
    // "10.0.0.0/8", "fd00::/8", or one address. Errors: invalid_argument.
    static Result<Network> parse(std::string_view text);
    bool contains(const os::SocketAddress& address) const;
    const std::string& text() const { return text_; }

  private:
    std::string text_;
    std::array<std::uint8_t, 16> prefix_{};
    std::size_t bits_ = 0;
};

// An IP address as people write it: "10.0.0.1", also if it came to a socket on [::].
std::string source_text(const os::SocketAddress& address);

struct Listener {
    os::HostPort address;  // an IP address or localhost; port 0: any
    std::string stream;
    Format format = Format::lines;
    std::vector<Network> from;  // empty: everybody who can reach the address
    bool uses_tls = false;
    bool proxy_protocol = false;  // connections begin with a PROXY header, and `from` names the proxies
    std::uint64_t events_per_second = 0, bytes_per_second = 0;  // of all its senders together; 0: no limit

    bool allows(const os::SocketAddress& sender) const;
    // A listener with TLS does not, or its senders could go around it.
    bool takes_udp() const { return format == Format::syslog && !uses_tls; }
};

}  // namespace weir::tcp

// Ranges of IP addresses, and the address of a sender as text. Pure functions; any thread.
#pragma once

#include "base/result.h"
#include "os/address.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::os {

// A range of IP addresses. IPv4 is kept as ::ffff:a.b.c.d, which is also how a socket on [::] reports it.
class Network {
  public:
    // "10.0.0.0/8", "fd00::/8", or one address. Errors: invalid_argument.
    static Result<Network> parse(std::string_view text);
    bool contains(const SocketAddress& address) const;
    const std::string& text() const { return text_; }

  private:
    std::string text_;
    std::array<std::uint8_t, 16> prefix_{};
    std::size_t bits_ = 0;
};

// An IP address as people write it: "10.0.0.1", also if it came to a socket on [::].
std::string source_text(const SocketAddress& address);

// The bytes that tell one subscriber from another: an IPv4 address, or the /64 network of an IPv6 address.
std::string subscriber_of(const SocketAddress& address);

}  // namespace weir::os

#include "os/network.h"

#include "base/number_text.h"

#include <algorithm>
#include <arpa/inet.h>
#include <cstring>
#include <optional>

namespace weir::os {
namespace {

using Bits = std::array<std::uint8_t, 16>;
constexpr std::size_t ipv4_offset = 12;
constexpr Bits ipv4_prefix{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

Bits first_bits(Bits address, std::size_t bits) {
    for (std::uint8_t& byte : address) {
        const std::size_t kept = std::min<std::size_t>(bits, 8);
        byte = static_cast<std::uint8_t>(byte & (0xff00u >> kept));
        bits -= kept;
    }
    return address;
}

std::optional<Bits> bits_of(const SocketAddress& address) {
    Bits bits = ipv4_prefix;
    if (address.bytes.ss_family == AF_INET6)
        std::memcpy(bits.data(), &reinterpret_cast<const sockaddr_in6*>(address.get())->sin6_addr, bits.size());
    else if (address.bytes.ss_family == AF_INET)
        std::memcpy(bits.data() + ipv4_offset, &reinterpret_cast<const sockaddr_in*>(address.get())->sin_addr, 4);
    else
        return std::nullopt;
    return bits;
}

}  // namespace

Result<Network> Network::parse(std::string_view text) {
    Error wrong{Errc::invalid_argument, "is not an IP address or a network such as 10.0.0.0/8"};
    const std::string host(text.substr(0, text.find('/')));
    Network network;
    network.text_ = text;
    network.prefix_ = ipv4_prefix;
    if (!is_host_text(text)) return wrong;
    const bool is_ipv4 = inet_pton(AF_INET, host.c_str(), network.prefix_.data() + ipv4_offset) == 1;
    if (!is_ipv4 && inet_pton(AF_INET6, host.c_str(), network.prefix_.data()) != 1) return wrong;
    const std::size_t width = is_ipv4 ? 32 : 128;
    const std::size_t bits =
        host.size() == text.size() ? width : number_from<std::size_t>(text.substr(host.size() + 1)).value_or(SIZE_MAX);
    if (bits > width) return wrong;
    network.bits_ = bits + 128 - width;
    // 10.1.2.3/8 may be a slip for /32, and would let in 16 million addresses.
    if (first_bits(network.prefix_, network.bits_) != network.prefix_)
        return Error{Errc::invalid_argument, "has bits set after its prefix: write the network's first address"};
    return network;
}

bool Network::contains(const SocketAddress& address) const {
    const std::optional<Bits> bits = bits_of(address);
    return bits && first_bits(*bits, bits_) == prefix_;
}

std::string source_text(const SocketAddress& address) {
    constexpr std::string_view mapped = "::ffff:";
    const std::string host = address.host_port().host;
    return host.starts_with(mapped) && host.find('.') != std::string::npos ? host.substr(mapped.size()) : host;
}

std::string subscriber_of(const SocketAddress& address) {
    const Bits bits = bits_of(address).value_or(Bits());
    const Bits kept = first_bits(bits, first_bits(bits, 8 * ipv4_offset) == ipv4_prefix ? 128 : 64);
    return {kept.begin(), kept.end()};
}

}  // namespace weir::os

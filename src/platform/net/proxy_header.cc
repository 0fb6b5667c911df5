#include "net/proxy_header.h"

#include "base/number_text.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <netinet/in.h>
#include <string>

namespace weir::net {
namespace {

using namespace std::string_view_literals;

constexpr std::string_view text_start = "PROXY ";
constexpr std::size_t text_bytes_max = 107;
constexpr std::string_view binary_start = "\r\n\r\n\0\r\nQUIT\n"sv;
constexpr std::size_t binary_head_bytes = 16;

Error bad_header(const char* why) {
    return make_error(Errc::invalid_argument, "the PROXY protocol header ", why);
}

Result<ProxyHeader> parse_text(std::string_view bytes) {
    const std::size_t end = bytes.substr(0, text_bytes_max).find('\n');
    if (end == std::string_view::npos && bytes.size() < text_bytes_max) return ProxyHeader{};
    if (end == std::string_view::npos || bytes[end - 1] != '\r') return bad_header("does not end with CR LF");
    std::string_view rest = bytes.substr(text_start.size(), end - 1 - text_start.size());
    if (rest.starts_with("UNKNOWN")) return ProxyHeader{end + 1};
    std::array<std::string_view, 5> words;  // family, source, destination, and their ports
    for (std::string_view& word : words) {
        word = rest.substr(0, rest.find(' '));
        rest.remove_prefix(std::min(word.size() + 1, rest.size()));
    }
    const auto port = number_from<std::uint16_t>(words[3]);
    const os::HostPort source{std::string(words[1]), port.value_or(0)};
    os::SocketAddress client;
    if ((words[0] != "TCP4" && words[0] != "TCP6") || !port || words[4].empty() || !rest.empty() ||
        !os::is_host_text(source.host) || !os::parse_literal(source, client))
        return bad_header("is not PROXY TCP4 or TCP6 with two addresses and two ports");
    return ProxyHeader{end + 1, client};
}

Result<ProxyHeader> parse_binary(std::string_view bytes) {
    if (bytes.size() < binary_head_bytes) return ProxyHeader{};
    const auto byte = [bytes](std::size_t at) { return std::size_t{static_cast<std::uint8_t>(bytes[at])}; };
    constexpr std::size_t local = 0x20, proxied = 0x21, ipv4 = 1, ipv6 = 2;
    const std::size_t family = byte(13) >> 4, size = binary_head_bytes + (byte(14) << 8 | byte(15));
    if (byte(12) != local && byte(12) != proxied) return bad_header("has an unknown version or command");
    if (size > proxy_header_bytes_max) return bad_header("is longer than 4 KiB");
    if (bytes.size() < size) return ProxyHeader{};
    if (byte(12) == local || (family != ipv4 && family != ipv6)) return ProxyHeader{size};
    const std::size_t address_bytes = family == ipv4 ? 4 : 16;
    if (size < binary_head_bytes + 2 * address_bytes + 4) return bad_header("is too short for its addresses");
    const char* const source = bytes.data() + binary_head_bytes;
    os::SocketAddress client;
    auto* in = reinterpret_cast<sockaddr_in*>(&client.bytes);
    auto* in6 = reinterpret_cast<sockaddr_in6*>(&client.bytes);
    client.bytes.ss_family = family == ipv4 ? AF_INET : AF_INET6;
    client.size = family == ipv4 ? sizeof *in : sizeof *in6;
    std::memcpy(family == ipv4 ? static_cast<void*>(&in->sin_addr) : &in6->sin6_addr, source, address_bytes);
    std::memcpy(family == ipv4 ? &in->sin_port : &in6->sin6_port, source + 2 * address_bytes, 2);
    return ProxyHeader{size, client};
}

}  // namespace

bool begins_proxy_header(std::string_view opening) {
    // Up to its NUL, the signature of version 2 is blank lines.
    constexpr std::array starts{"PROXY TCP4 "sv, "PROXY TCP6 "sv, "PROXY UNKNOWN"sv, binary_start.substr(0, 5)};
    return std::ranges::any_of(starts, [opening](std::string_view start) { return opening.starts_with(start); });
}

Result<ProxyHeader> parse_proxy_header(std::string_view bytes) {
    if (bytes.starts_with(text_start)) return parse_text(bytes);
    if (bytes.starts_with(binary_start)) return parse_binary(bytes);
    if (text_start.starts_with(bytes) || binary_start.starts_with(bytes)) return ProxyHeader{};
    return bad_header("is missing: with proxy_protocol = true, every connection must come through the proxy");
}

}  // namespace weir::net

#include "os/address.h"

#include "base/number_text.h"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <cstring>
#include <netdb.h>
#include <netinet/in.h>

namespace weir::os {

std::string HostPort::text() const {
    const bool is_v6 = host.find(':') != std::string::npos;
    return concat(is_v6 ? '[' + host + ']' : host, ':', port);
}

bool is_host_text(std::string_view text) {
    return !text.empty() && std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

Result<HostPort> parse_host_port(std::string_view text) {
    const auto wrong = [] {
        return Error{Errc::invalid_argument, "expected an address such as 127.0.0.1:8080 or [::1]:8080"};
    };
    const std::size_t colon = text.rfind(':');
    if (colon == std::string_view::npos || colon == 0) return wrong();
    std::string_view host = text.substr(0, colon);
    if (!is_host_text(host)) return wrong();
    const std::string_view port = text.substr(colon + 1);
    if (host.front() == '[') {
        if (host.size() < 4 || host.back() != ']') return wrong();
        host = host.substr(1, host.size() - 2);
    } else if (host.find_first_of(":/[]") != std::string_view::npos) {
        return wrong();
    }
    const auto number = number_from<std::uint16_t>(port);
    if (!number) return wrong();
    return HostPort{std::string(host), *number};
}

bool is_loopback(std::string_view host) {
    if (host == "localhost" || host == "::1") return true;
    if (!host.starts_with("127.")) return false;
    // "127.evil.example" is a name: only four numbers are an address.
    return std::ranges::count(host, '.') == 3 && host.find_first_not_of("0123456789.") == std::string_view::npos;
}

HostPort SocketAddress::host_port() const {
    std::array<char, INET6_ADDRSTRLEN> text{};
    if (bytes.ss_family == AF_INET) {
        const auto* in = reinterpret_cast<const sockaddr_in*>(&bytes);
        ::inet_ntop(AF_INET, &in->sin_addr, text.data(), text.size());
        return {text.data(), ntohs(in->sin_port)};
    }
    if (bytes.ss_family == AF_INET6) {
        const auto* in6 = reinterpret_cast<const sockaddr_in6*>(&bytes);
        ::inet_ntop(AF_INET6, &in6->sin6_addr, text.data(), text.size());
        return {text.data(), ntohs(in6->sin6_port)};
    }
    return {};
}

bool parse_literal(const HostPort& address, SocketAddress& out) {
    const std::string host = address.host == "localhost" ? "127.0.0.1" : address.host;
    out = {};
    auto* in = reinterpret_cast<sockaddr_in*>(&out.bytes);
    if (::inet_pton(AF_INET, host.c_str(), &in->sin_addr) == 1) {
        in->sin_family = AF_INET;
        in->sin_port = htons(address.port);
        out.size = sizeof *in;
        return true;
    }
    auto* in6 = reinterpret_cast<sockaddr_in6*>(&out.bytes);
    if (::inet_pton(AF_INET6, host.c_str(), &in6->sin6_addr) == 1) {
        in6->sin6_family = AF_INET6;
        in6->sin6_port = htons(address.port);
        out.size = sizeof *in6;
        return true;
    }
    return false;
}

Result<std::vector<SocketAddress>> look_up(const HostPort& address) {
    std::vector<SocketAddress> found(1);
    if (parse_literal(address, found.front())) return found;
    found.clear();
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* first = nullptr;
    const std::string port = std::to_string(address.port);
    const int failure = ::getaddrinfo(address.host.c_str(), port.c_str(), &hints, &first);
    if (failure != 0) return make_error(Errc::not_found, address.host, ": ", ::gai_strerror(failure));
    for (const addrinfo* at = first; at != nullptr; at = at->ai_next) {
        if (at->ai_addrlen > sizeof(sockaddr_storage)) continue;
        SocketAddress& one = found.emplace_back();
        std::memcpy(&one.bytes, at->ai_addr, at->ai_addrlen);
        one.size = at->ai_addrlen;
    }
    ::freeaddrinfo(first);
    if (found.empty()) return make_error(Errc::not_found, address.host, ": has no address");
    return found;
}

}  // namespace weir::os

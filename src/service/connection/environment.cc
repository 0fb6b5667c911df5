#include "connection/environment.h"

#include "base/ascii.h"
#include "base/number_text.h"

#include <arpa/inet.h>
#include <array>
#include <cstdlib>
#include <utility>

namespace weir::connection {
namespace {

// Returns the 4 or 16 bytes of an IP address, or "" for a name.
std::string address_bytes(const std::string& host) {
    std::array<char, 16> bytes{};
    if (::inet_pton(AF_INET, host.c_str(), bytes.data()) == 1) return {bytes.data(), 4};
    return {bytes.data(), ::inet_pton(AF_INET6, host.c_str(), bytes.data()) == 1 ? bytes.size() : 0};
}

// Unlike os::Network, it takes a network with bits after its prefix, such as 127.0.0.1/8, which is common in NO_PROXY.
bool has_prefix_of(const std::string& address, const std::string& network) {
    const std::size_t slash = network.find('/');
    const std::string first = address_bytes(network.substr(0, slash));
    const std::optional<std::size_t> bits =
        slash == std::string::npos ? first.size() * 8 : number_from<std::size_t>(network.substr(slash + 1));
    if (first.size() != address.size() || !bits || *bits > first.size() * 8) return false;
    for (std::size_t bit = 0; bit < *bits; bit++)
        if (((first[bit / 8] ^ address[bit / 8]) & (0x80 >> (bit % 8))) != 0) return false;
    return true;
}

// Tells whether one entry of NO_PROXY covers an address.
bool is_exempt(const os::HostPort& to, std::string entry) {
    if (entry == "*") return true;
    if (const Result<os::HostPort> with_port = os::parse_host_port(entry)) {
        if (with_port.value().port != to.port) return false;
        entry = with_port.value().host;
    }
    std::erase_if(entry, [](char c) { return c == '[' || c == ']'; });
    if (const std::string address = address_bytes(to.host); !address.empty()) return has_prefix_of(address, entry);
    entry.erase(0, entry.find_first_not_of("*."));
    return !entry.empty() && ('.' + lower_ascii(to.host)).ends_with('.' + lower_ascii(entry));
}

}  // namespace

std::string process_variable(const char* name) {
    const char* const value = std::getenv(name);
    // A Kubernetes Secret that was made with `echo`, or from a file, ends with a line break.
    std::string text = value == nullptr ? "" : value;
    text.erase(text.find_last_not_of(" \t\r\n") + 1);
    return std::string(trimmed(text));
}

Result<std::optional<Proxy>> proxy_for(const HttpUrl& url, const Variables& variables) {
    const auto value_of = [&variables](const char* name) {
        const std::string lower = variables(lower_ascii(name).c_str());
        return lower.empty() ? variables(name) : lower;
    };
    const char* const name = url.is_tls ? "HTTPS_PROXY" : "HTTP_PROXY";
    std::string text = value_of(name);
    if (text.empty()) return std::optional<Proxy>();
    const std::string exempt = value_of("NO_PROXY") + ',';
    for (std::size_t at = 0, end = 0; at < exempt.size(); at = end + 1) {
        end = exempt.find_first_of(", ", at);
        if (is_exempt(url.server, exempt.substr(at, end - at))) return std::optional<Proxy>();
    }
    if (text.find("://") == std::string::npos) text.insert(0, "http://");
    std::string password = take_password(text);
    const Result<Url> proxy = split_url(text);
    if (proxy && proxy.value().scheme == "http" && proxy.value().path.size() <= 1 && proxy.value().query.empty()) {
        if (const Result<os::HostPort> address = server_in(proxy.value().hosts, 80))
            return std::optional(Proxy{address.value(), proxy.value().user, std::move(password)});
    }
    return make_error(Errc::io, name,
                      " must have the form http://HOST:PORT or http://USER:PASSWORD@HOST:PORT. In a password, write / "
                      "as %2F and ? as %3F");
}

}  // namespace weir::connection

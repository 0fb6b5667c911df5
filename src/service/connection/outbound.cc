#include "connection/outbound.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "base/text.h"
#include "os/network.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <ifaddrs.h>
#include <netinet/in.h>

namespace weir::connection {
namespace {

// Unspecified, link-local, multicast and reserved addresses, then the metadata services that are outside of those: of
// AWS, Google, Azure, Alibaba, Oracle (two), Scaleway and Linode.
constexpr auto closed_networks = std::to_array<std::string_view>(
    {"0.0.0.0/8", "::/96", "169.254.0.0/16", "fe80::/10", "224.0.0.0/3", "ff00::/8", "fd00:ec2::/32", "fd20:ce::254",
     "168.63.129.16", "100.100.100.200", "192.0.0.192", "fd00:c1::a9fe:a9fe", "fd00:42::42", "fd00:a9fe:a9fe::1"});

struct AllowEntry {
    std::string name = {};  // in lower case: "*", "*.db.internal" or "db.internal"; "": it has a network
    std::optional<os::Network> network = std::nullopt;
    std::uint16_t port = 0;  // 0: any
    bool is_loopback = false;
};

bool is_in_network(std::string_view network, const os::SocketAddress& address) {
    const Result<os::Network> parsed = os::Network::parse(network);
    CHECK(parsed.has_value());
    return parsed.value().contains(address);
}

bool is_loopback_address(const os::SocketAddress& address) {
    return is_in_network("127.0.0.0/8", address) || is_in_network("::1", address);
}

// A NAT64 gateway passes 64:ff9b::a.b.c.d on to a.b.c.d (RFC 6052).
os::SocketAddress behind_gateway(os::SocketAddress address) {
    if (!is_in_network("64:ff9b::/96", address)) return address;
    constexpr std::array<std::uint8_t, 12> mapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
    std::memcpy(&reinterpret_cast<sockaddr_in6*>(&address.bytes)->sin6_addr, mapped.data(), mapped.size());
    return address;
}

bool is_closed_address(const os::SocketAddress& address) {
    if (is_loopback_address(address)) return false;
    const os::SocketAddress reached = behind_gateway(address);
    const auto has_it = [&reached](std::string_view network) { return is_in_network(network, reached); };
    return !has_it("::/0") || is_loopback_address(reached) || std::ranges::any_of(closed_networks, has_it);
}

std::string plain_host_name(std::string_view host) {
    if (host.ends_with('.')) host.remove_suffix(1);
    return lower_ascii(host);
}

Result<AllowEntry> parse_allow_entry(std::string_view text) {
    Error wrong{Errc::invalid_argument, ""};
    if (text == "*") return AllowEntry{.name = "*"};
    AllowEntry entry;
    const bool has_port = text.starts_with('[') ? !text.ends_with(']') : std::ranges::count(text, ':') == 1;
    if (has_port) {
        const std::size_t colon = std::min(text.rfind(':'), text.size() - 1);
        entry.port = number_from<std::uint16_t>(text.substr(colon + 1)).value_or(0);
        if (entry.port == 0) return wrong;
        text = text.substr(0, colon);
    }
    if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
    os::SocketAddress first;
    if (Result<os::Network> network = os::Network::parse(text)) {
        entry.network = std::move(network).value();
        if (!os::parse_literal({std::string(text.substr(0, text.find('/'))), 0}, first)) return wrong;
        if (is_closed_address(first) && text.find('/') == std::string_view::npos)
            return Error{Errc::invalid_argument, "link-local, unspecified and metadata addresses cannot be allowed"};
        entry.is_loopback = is_loopback_address(first);
    } else {
        entry.name = plain_host_name(text);
        const std::string_view name = std::string_view(entry.name).substr(entry.name.starts_with("*.") ? 2 : 0);
        const std::string_view last_label = name.substr(name.rfind('.') + 1);
        if (name.empty() || !is_word_with(name, ".-_") || name.starts_with('.') ||
            last_label.find_first_not_of("0123456789") == std::string_view::npos)
            return wrong;
        entry.is_loopback = entry.name == "localhost";
    }
    if (entry.is_loopback && entry.port == 0)
        return Error{Errc::invalid_argument, "a loopback address needs its port, such as 127.0.0.1:5432"};
    return entry;
}

std::vector<AllowEntry> entries_for_port(const Outbound& outbound, std::uint16_t port) {
    std::vector<AllowEntry> entries;
    for (const std::string& text : outbound.allow)
        if (Result<AllowEntry> entry = parse_allow_entry(text);
            entry && (entry.value().port == 0 || entry.value().port == port))
            entries.push_back(std::move(entry).value());
    return entries;
}

bool covers_name(const AllowEntry& entry, const std::string& host) {
    const std::string name = plain_host_name(host);
    if (!entry.name.starts_with('*')) return !entry.name.empty() && entry.name == name;
    return name.ends_with(std::string_view(entry.name).substr(1));
}

Error not_in_allow_list(const os::HostPort& to, const os::HostPort& entry) {
    const std::string what = to == entry ? to.text() : concat(to.text(), ", which is ", entry.host, ',');
    return with_reason(Reason::host_not_allowed,
                       make_error(Errc::forbidden, what, " is not in the setting outbound.allow: add \"", entry.text(),
                                  "\" to it on every node"),
                       entry.text());
}

Status check_listed_address(const Outbound& outbound, const os::HostPort& to, const os::SocketAddress& address) {
    if (is_closed_address(address))
        return make_error(Errc::forbidden, to.text(),
                          " is a link-local, unspecified, multicast or metadata address, which only a connection in "
                          "the settings can use");
    const bool is_loopback = is_loopback_address(address);
    for (const AllowEntry& entry : entries_for_port(outbound, to.port)) {
        if (entry.is_loopback != is_loopback) continue;
        if (entry.network ? entry.network->contains(address)
            : is_loopback ? is_in_network("127.0.0.1", address) || is_in_network("::1", address)
                          : covers_name(entry, to.host))
            return {};
    }
    return not_in_allow_list(
        to, is_loopback && to.host != "localhost" ? os::HostPort{os::source_text(address), to.port} : to);
}

// Also returns true if this machine's addresses cannot be listed, because any address could be one of them.
bool is_address_of_machine(const os::SocketAddress& address) {
    ifaddrs* first = nullptr;
    if (is_loopback_address(address) || ::getifaddrs(&first) != 0) return true;
    bool is_found = false;
    for (const ifaddrs* at = first; at != nullptr && !is_found; at = at->ifa_next) {
        const int family = at->ifa_addr == nullptr ? AF_UNSPEC : at->ifa_addr->sa_family;
        if (family != AF_INET && family != AF_INET6) continue;
        os::SocketAddress own;
        std::memcpy(&own.bytes, at->ifa_addr, family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6));
        is_found = os::source_text(own) == os::source_text(address);
    }
    ::freeifaddrs(first);
    return is_found;
}

bool is_address_of_node(const os::HostPort& node, const os::SocketAddress& address) {
    if (node.host == "0.0.0.0" || node.host == "::") return is_address_of_machine(address);
    const auto found = os::look_up(node);
    return found && std::ranges::any_of(found.value(), [&address](const os::SocketAddress& one) {
               return os::source_text(one) == os::source_text(address);
           });
}

}  // namespace

// Neither an entry nor an address has a space, and no entry begins with @.
std::string Outbound::encode() const {
    std::string text;
    for (const std::string& entry : allow)
        append_all(text, entry, ' ');
    for (const os::HostPort& node : nodes)
        append_all(text, '@', node.text(), ' ');
    return text;
}

Outbound Outbound::decode(std::string_view text) {
    Outbound outbound;
    for (std::size_t end = text.find(' '); end != std::string_view::npos; end = text.find(' ')) {
        if (!text.starts_with('@'))
            outbound.allow.emplace_back(text.substr(0, end));
        else if (const Result<os::HostPort> node = os::parse_host_port(text.substr(1, end - 1)))
            outbound.nodes.push_back(node.value());
        text.remove_prefix(end + 1);
    }
    return outbound;
}

Status check_allow_entry(std::string_view entry) {
    TRY(parse_allow_entry(entry));
    return {};
}

bool allows_every_host(std::string_view entry) {
    const Result<AllowEntry> parsed = parse_allow_entry(entry);
    return parsed && (parsed.value().network ? parsed.value().network->text().ends_with("/0") : entry == "*");
}

Status check_host(const Outbound& outbound, const os::HostPort& to) {
    if (os::SocketAddress address; os::parse_literal(to, address)) return check_listed_address(outbound, to, address);
    // A name that no entry can allow is not resolved, because a DNS query also sends data to other hosts.
    for (const AllowEntry& entry : entries_for_port(outbound, to.port))
        if (entry.network || entry.is_loopback || covers_name(entry, to.host)) return {};
    return not_in_allow_list(to, to);
}

Status check_address(const Outbound& outbound, const os::HostPort& to, const os::SocketAddress& address) {
    for (const os::HostPort& node : outbound.nodes)
        if (node.port == to.port && is_address_of_node(node, address))
            return make_error(Errc::forbidden, to.text(),
                              " is a port of Weirhouse itself, which only a connection in the settings can use");
    return check_listed_address(outbound, to, address);
}

Result<std::vector<os::SocketAddress>> checked_addresses(const std::optional<Outbound>& outbound,
                                                         const os::HostPort& to) {
    if (os::SocketAddress literal; outbound && !os::parse_literal(to, literal)) TRY(check_host(*outbound, to));
    Result<std::vector<os::SocketAddress>> found = os::look_up(to);
    if (!found) return make_error(Errc::not_found, "the host name ", to.host, " is unknown");
    if (!outbound) return found;
    for (const os::SocketAddress& address : found.value())
        TRY(check_address(*outbound, to, address));
    return found;
}

}  // namespace weir::connection

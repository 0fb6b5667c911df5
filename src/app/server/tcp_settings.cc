// The setting tcp.listeners, and the rate limits that listeners and API keys spell alike.
#include "base/number_text.h"
#include "base/text.h"
#include "server/settings_parts.h"
#include "sql/relation_statements.h"

#include <algorithm>
#include <utility>

namespace weir::server {
namespace {

constexpr std::size_t listeners_max = 64;
constexpr std::string_view events_rate_name = "events_per_second", bytes_rate_name = "bytes_per_second";

Error bad_listener(std::string why) {
    return Error{Errc::invalid_argument, std::move(why)};
}

Status expect_kind(const FileField& field, FileKind kind) {
    if (field.value.kind == kind) return {};
    return bad_listener(
        concat(field.key, " must be ", file_kind_name(kind), ", not ", file_kind_name(field.value.kind)));
}

Error bad_value(const std::string& key, const std::string& value, const std::string& why) {
    return bad_listener(concat(key, " \"", printable(value.substr(0, 100)), "\" ", why));
}

Status read_networks(const FileField& field, std::vector<tcp::Network>& out) {
    TRY(expect_kind(field, FileKind::list));
    if (field.items.empty()) return bad_listener("from is empty, so nobody could send");
    for (const FileScalar& item : field.items) {
        Result<tcp::Network> network = tcp::Network::parse(item.text);
        if (!network) return bad_value("from", item.text, network.error().detail);
        out.push_back(std::move(network).value());
    }
    return {};
}

Status read_listener_field(const FileField& field, tcp::Listener& listener) {
    const std::string& text = field.value.text;
    if (field.key == "from") return read_networks(field, listener.from);
    if (is_rate_name(field.key)) {
        auth::RateLimit limit{listener.events_per_second, listener.bytes_per_second};
        TRY(read_rate(field.key, text, limit));
        listener.events_per_second = limit.events_per_second;
        listener.bytes_per_second = limit.bytes_per_second;
        return {};
    }
    if (field.key == "tls" || field.key == "proxy_protocol") {
        (field.key == "tls" ? listener.uses_tls : listener.proxy_protocol) = text == "true";
        return expect_kind(field, FileKind::boolean);
    }
    if (field.key != "address" && field.key != "stream" && field.key != "format" && field.key != "encoding") {
        const std::string meant = nearest(field.key, {"address", "stream", "format", "encoding", "from", "tls",
                                                      "proxy_protocol", "events_per_second", "bytes_per_second"});
        return bad_listener("unknown key " + printable(field.key) + did_you_mean(meant));
    }
    TRY(expect_kind(field, FileKind::text));
    if (field.key == "address") {
        const Result<os::HostPort> address = os::parse_host_port(text);
        os::SocketAddress ignored;
        if (!address || !os::parse_literal(address.value(), ignored))
            return bad_value("address", text, "is not an IP address with a port, such as 0.0.0.0:5514");
        listener.address = address.value();
    } else if (field.key == "stream") {
        if (const Status good = sql::check_name(text); !good)
            return bad_value("stream", text, "is not a valid name: " + printable(good.error().detail));
        listener.stream = text;
    } else if (field.key == "encoding") {
        const auto encoding = record::parse_text_encoding(text);
        if (!encoding || record::is_utf16(*encoding))
            return bad_value("encoding", text, "is not UTF-8 or a known code page, such as windows-1252");
        listener.encoding = *encoding;
    } else {
        if (text != "lines" && text != "syslog") return bad_value("format", text, "is neither lines nor syslog");
        listener.format = text == "lines" ? tcp::Format::lines : tcp::Format::syslog;
    }
    return {};
}

Result<tcp::Listener> read_listener(const FileItem& table, const std::vector<tcp::Listener>& before) {
    if (before.size() == listeners_max) return bad_listener("there can be at most 64 listeners");
    if (table.value.kind != FileKind::table) return bad_listener(concat("it is ", file_kind_name(table.value.kind)));
    tcp::Listener listener;
    for (const FileField& field : table.fields)
        TRY(read_listener_field(field, listener));
    if (listener.address.host.empty()) return bad_listener("address is missing");
    if (listener.stream.empty()) return bad_listener("stream is missing");
    if (listener.from.empty() && !os::is_loopback(listener.address.host))
        return bad_listener(
            "other machines can reach " + listener.address.text() +
            " and API keys do not apply there, so it needs the networks that may send: from = [\"10.0.0.0/8\"]");
    if (listener.address.port != 0 && std::ranges::count(before, listener.address, &tcp::Listener::address) > 0)
        return bad_listener("another listener already has the address " + listener.address.text());
    return listener;
}

}  // namespace

Status apply_listeners(const SettingInput& input, Settings& settings) {
    std::vector<FileItem> tables = input.tables;
    if (tables.empty() && !input.text.empty()) {
        const Result<ConfigFile> file = parse_config("listeners = " + input.text, "");
        if (!file || file.value().entries.size() != 1 || file.value().entries[0].value.kind != FileKind::list)
            return bad_listener("; this is not a list in TOML");
        tables = file.value().entries[0].items;
    }
    std::vector<tcp::Listener> listeners;
    for (const FileItem& table : tables) {
        Result<tcp::Listener> listener = read_listener(table, listeners);
        if (!listener)
            return Error{Errc::invalid_argument,
                         concat("; listener ", listeners.size() + 1, ": ", listener.error().detail), 0,
                         std::ssize(listeners)};
        listeners.push_back(std::move(listener).value());
    }
    settings.tcp_listeners = std::move(listeners);
    return {};
}

// No value needs an escape: addresses, names and networks have no quotes or backslashes.
std::string show_listeners(const Settings& settings) {
    std::string text;
    for (const tcp::Listener& listener : settings.tcp_listeners) {
        text += concat(text.empty() ? "" : ", ", "{ address = \"", listener.address.text(), "\", stream = \"",
                       listener.stream, "\", format = \"", tcp::format_name(listener.format), '"');
        for (const tcp::Network& network : listener.from)
            text += (&network == listener.from.data() ? ", from = [\"" : ", \"") + network.text() + '"';
        if (!listener.from.empty()) text += ']';
        text += rates_text({listener.events_per_second, listener.bytes_per_second}, ", ", " = ");
        if (listener.encoding != record::TextEncoding::utf8)
            append_all(text, ", encoding = \"", record::encoding_name(listener.encoding), '"');
        if (listener.proxy_protocol) text += ", proxy_protocol = true";
        text += listener.uses_tls ? ", tls = true }" : " }";
    }
    return '[' + text + ']';
}

bool is_rate_name(std::string_view name) {
    return name == events_rate_name || name == bytes_rate_name;
}

Status read_rate(std::string_view name, std::string_view value, auth::RateLimit& limit) {
    if (!is_rate_name(name)) return Error{Errc::invalid_argument, "there are events_per_second and bytes_per_second"};
    const bool is_events = name == events_rate_name;
    const Result<std::uint64_t> size = parse_size(value);
    const std::uint64_t rate = is_events ? number_from<std::uint64_t>(value).value_or(0) : size ? size.value() : 0;
    if (rate == 0 || rate > auth::RateLimit::rate_max) {
        return Error{Errc::invalid_argument, is_events
                                                 ? "events_per_second must be a whole number from 1 to 10^12"
                                                 : "bytes_per_second must be a size from 1 to 1TB, such as 10MiB"};
    }
    (is_events ? limit.events_per_second : limit.bytes_per_second) = rate;
    return {};
}

std::string rates_text(const auth::RateLimit& limit, std::string_view before, std::string_view equals) {
    std::string text;
    const auto add = [&](std::string_view name, std::uint64_t rate) {
        if (rate > 0) text.append(before).append(name).append(equals).append(std::to_string(rate));
    };
    add(events_rate_name, limit.events_per_second);
    add(bytes_rate_name, limit.bytes_per_second);
    return text;
}

}  // namespace weir::server

#include "connection/request.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/text.h"
#include "connection/webhook.h"

#include <algorithm>
#include <utility>

namespace weir::connection {
namespace {

constexpr std::size_t request_secret_bytes_max = 8 * limits::kib, request_ca_bytes_max = 256 * limits::kib;
constexpr std::size_t request_headers_max = 20, request_servers_max = 8, server_name_bytes_max = 253;

Error bad_request(std::string why) {
    return {Errc::invalid_argument, std::move(why)};
}

bool has_control_character(std::string_view text) {
    return std::ranges::any_of(text, [](unsigned char c) { return c < ' ' || c == 127; });
}

// Accepts only IP addresses and plain host names, because libraries disagree on characters such as % or a backslash.
Result<os::HostPort> parse_server(std::string_view text, std::uint16_t default_port) {
    Result<os::HostPort> server = server_in(text, default_port);
    if (server && server.value().port != 0 && server.value().host.size() <= server_name_bytes_max) {
        os::SocketAddress literal;
        const bool is_name = !text.starts_with('[') && is_word_with(server.value().host, ".-_");
        if (is_name || os::parse_literal(server.value(), literal)) return server;
    }
    return bad_request("url needs a host name or an IP address, with or without a port");
}

Result<os::HostPort> server_of_origin(std::string_view origin) {
    const Url url = TRY(split_url(origin));
    return parse_server(url.user.empty() && url.path.empty() && url.query.empty() ? url.hosts : "",
                        url.scheme == "https" ? 443 : 80);
}

Result<std::vector<os::HostPort>> postgres_servers(std::string_view hosts) {
    std::vector<os::HostPort> servers;
    for (std::size_t at = 0, end = 0; at <= hosts.size(); at = end + 1) {
        end = std::min(hosts.find(',', at), hosts.size());
        servers.push_back(TRY(parse_server(hosts.substr(at, end - at), 5432)));
    }
    if (servers.size() > request_servers_max)
        return bad_request(concat("url can have at most ", request_servers_max, " hosts"));
    return servers;
}

Status check_requested_postgres(const Url& url) {
    if (url.user.empty()) return bad_request("url needs a user: postgresql://USER@HOST/DATABASE");
    if (has_control_character(percent_decoded(url.path))) return bad_request("the database has a control character");
    std::vector<std::string_view> seen;
    for (const auto& [name, value] : query_options(url.query)) {
        const bool is_known = name == "sslmode" || name == "channel_binding" || name == "connect_timeout" ||
                              name == "target_session_attrs" || (name == "sslrootcert" && url.option(name) == "system");
        if (!is_known || std::ranges::count(seen, name) > 0 || url.option(name).empty() ||
            !is_word_with(url.option(name), "-"))
            return bad_request(
                "url can have only the options sslmode, sslrootcert=system, channel_binding, connect_timeout and "
                "target_session_attrs, each once and with a value; a connection with others belongs in the settings");
        seen.push_back(name);
    }
    return {};
}

Status check_requested_kind(const Connection& made) {
    const bool has_user = !made.parts.user.empty(), has_secret = !made.secret.empty();
    if (made.kind == Kind::postgresql) return check_requested_postgres(made.parts);
    if (made.kind == Kind::smtp && has_user != has_secret)
        return bad_request("a login at a mail server needs both a user in url and a secret");
    if (made.kind == Kind::s3 && !(has_user && has_secret))
        return bad_request("a bucket needs a key: its id in url, as in s3://KEY_ID@BUCKET, and its secret");
    if (made.kind == Kind::s3 && !is_word_with("a" + made.parts.option("region"), "-"))
        return bad_request("url needs a region such as eu-central-1");
    return {};
}

Status check_requested_texts(const Connection& made, const Request& request) {
    if (made.secret.size() > request_secret_bytes_max) return bad_request("secret is limited to 8 KiB");
    if (has_control_character(made.secret) || has_control_character(made.parts.user))
        return bad_request("the user and the secret cannot have a control character, such as a line break");
    if (request.ca.size() > request_ca_bytes_max) return bad_request("ca is limited to 256 KiB");
    if (!request.ca.empty() && made.rules_out_tls())
        return bad_request(
            "ca is given, but url does not use TLS. Leave ca out, or use a URL with TLS, such as https://, rediss:// "
            "or clickhouse://HOST?tls=true");
    if (!made.headers.empty() && made.kind != Kind::webhook) return bad_request("only a webhook can have headers");
    const auto is_long = [](const std::string& header) { return header.size() > request_secret_bytes_max; };
    if (made.headers.size() > request_headers_max || std::ranges::any_of(made.headers, is_long))
        return bad_request(concat("there can be at most ", request_headers_max, " headers of 8 KiB each"));
    return check_webhook_settings(made);
}

}  // namespace

Result<std::vector<os::HostPort>> servers_of(const Connection& connection) {
    const Url& url = connection.parts;
    const Kind kind = connection.kind;
    // This is deliberately not a switch: a new kind is refused until its client checks the addresses it connects to.
    if (kind == Kind::postgresql) return postgres_servers(url.hosts);
    if (kind == Kind::webhook) return std::vector{TRY(server_of_origin(connection.address()))};
    if (kind == Kind::clickhouse) return std::vector{TRY(server_of_origin(clickhouse_origin(url)))};
    if (kind == Kind::redis) return std::vector{TRY(parse_server(url.hosts, 6379))};
    if (kind == Kind::smtp) return std::vector{TRY(parse_server(url.hosts, url.scheme == "smtps" ? 465 : 25))};
    if (kind == Kind::s3) {
        std::string endpoint = url.option("endpoint");
        if (endpoint.ends_with('/')) endpoint.pop_back();
        const std::string region = url.option("region");
        return std::vector{TRY(server_of_origin(s3_origin(url, endpoint, region.empty() ? "us-east-1" : region)))};
    }
    return bad_request(concat("a request can add a webhook, a mail server, PostgreSQL, ClickHouse, Redis or S3. Add ",
                              url.scheme, ":// in the settings, or with `weir connection add` on every node"));
}

Result<Connection> requested_connection(std::string name, const Request& request) {
    Connection made = TRY(make_connection_with_password(std::move(name), request.url));
    if (!made.secret.empty() && !request.secret.empty())
        return bad_request("url contains a password, so secret must be left out");
    if (made.secret.empty()) made.secret = request.secret;
    made.headers = request.headers;
    made.outbound.emplace();
    TRY(servers_of(made));
    TRY(check_requested_kind(made));
    TRY(check_requested_texts(made, request));
    return made;
}

}  // namespace weir::connection

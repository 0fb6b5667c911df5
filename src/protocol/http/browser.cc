#include "http/detail/browser.h"

#include "auth/public_key.h"
#include "base/ascii.h"
#include "http/detail/media_type.h"
#include "http/detail/routes.h"

#include <algorithm>
#include <arpa/inet.h>
#include <array>

namespace weir::http {
namespace {

bool has_public_key(const RequestHead& head) {
    const Result<Parameters> parameters = parse_query(query_of(head.target));
    const auto is_public = [](const auto& one) { return one.second.starts_with(auth::public_prefix); };
    return parameters && std::ranges::any_of(parameters.value(), is_public);
}

bool is_port(std::string_view text) {
    return text.size() <= 5 && std::ranges::all_of(text, is_digit);
}

bool is_ip(std::string_view text, int family) {
    std::array<char, 64> terminated{};
    std::array<unsigned char, 16> address;
    if (text.size() >= terminated.size()) return false;
    std::ranges::copy(text, terminated.begin());
    return inet_pton(family, terminated.data(), address.data()) == 1;
}

constexpr std::string_view taken_fields =
    "Authorization, Content-Type, Content-Encoding, Idempotency-Key, Last-Event-ID, ce-specversion, ce-id, ce-source, "
    "ce-type, ce-time, ce-subject, ce-dataschema";
// Fields that answers say something in, and that browsers keep from pages unless told.
constexpr std::string_view told_fields =
    "Accept, Accept-Encoding, Allow, Date, Idempotency-Replayed, Retry-After, Weir-Append-Time, Weir-Event-Bytes, "
    "Weir-Health, Weir-Health-Since, Weir-Stale-Ms, WWW-Authenticate, X-Applied-Index, X-Behind, X-Truncated, "
    "X-Warning, X-Warning-Code";

bool is_attribute_field(std::string_view name) {
    return starts_with_text(name, "ce-") && name.size() > 3 && is_word_with(name.substr(3), "");
}

// "host:port" of an origin; "" if it is not of HTTP.
std::string_view authority_of(std::string_view origin) {
    for (const std::string_view scheme : {"http://", "https://"})
        if (origin.starts_with(scheme)) return origin.substr(scheme.size());
    return {};
}

std::string name_of(std::string_view host) {
    return std::string(host.substr(0, std::min<std::size_t>(host.find(':'), 253)));
}

std::string hosts_entry(std::string_view host) {
    return "`[http] hosts = [\"" + name_of(host) + "\"]`";
}

}  // namespace

std::string cors_fields(std::string_view origin) {
    return concat("Access-Control-Allow-Origin: ", origin, "\r\nAccess-Control-Expose-Headers: ", told_fields,
                  "\r\nVary: Origin\r\n");
}

std::string fields_allowed(std::string_view requested) {
    std::string out(taken_fields);
    while (!requested.empty()) {
        const std::string_view item = trimmed(take_item(requested, ','));
        if (is_attribute_field(item)) append_all(out, ", ", item);
    }
    return out;
}

bool allows_origin(const AccessRules& rules, std::string_view origin) {
    return std::ranges::any_of(rules.origins, [&](const std::string& o) { return same_text(o, origin); });
}

bool allows_host(const AccessRules& rules, std::string_view host) {
    std::string_view name = host;
    if (host.starts_with('[')) {
        const std::size_t close = host.find(']');
        if (close == std::string_view::npos) return false;
        const std::string_view rest = host.substr(close + 1);
        if (!rest.empty() && (rest[0] != ':' || !is_port(rest.substr(1)))) return false;
        return is_ip(host.substr(1, close - 1), AF_INET6);
    }
    if (const std::size_t colon = host.find(':'); colon != std::string_view::npos) {
        if (!is_port(host.substr(colon + 1))) return false;
        name = host.substr(0, colon);
    }
    if (same_text(name, "localhost") || is_ip(name, AF_INET)) return true;
    return std::ranges::any_of(rules.hosts,
                               [&](const std::string& h) { return same_text(h, name) || same_text(h, host); });
}

std::optional<Problem> check_browser(const AccessRules& rules, const RequestHead& head, bool is_page) {
    // HTTP/1.0 without Host: no browser sends that.
    if (!(head.http10 && head.host.empty()) && !allows_host(rules, head.host)) {
        return Problem{.status = 421,
                       .code = "misdirected",
                       .detail = concat("this server does not accept the host name ", name_of(head.host),
                                        "; add it to the configuration: ", hosts_entry(head.host),
                                        ", or use the server's IP address")};
    }
    if (allows_origin(rules, head.origin)) return std::nullopt;
    // No page can forge this header. It is true even behind a proxy that replaces Host.
    if (same_text(head.sec_fetch_site, "same-origin")) return std::nullopt;
    const std::string_view authority = authority_of(head.origin);
    const bool is_other_host = !head.origin.empty() && (authority.empty() || !same_text(authority, head.host));
    const bool other_site = same_text(head.sec_fetch_site, "cross-site") || same_text(head.sec_fetch_site, "same-site");
    const bool is_link = is_page && same_text(head.sec_fetch_mode, "navigate");
    if (!is_other_host && (!other_site || is_link)) return std::nullopt;
    Problem p{.status = 403, .code = "cross_origin"};
    // Listing its origin would not help a page that sends a public key to the wrong route.
    if (has_public_key(head)) {
        p.detail = auth::public_key_usage;
        return p;
    }
    p.detail = "a web page of another origin may not use this server; to allow it, add its origin to [http] origins";
    // Browsers send no Sec-Fetch-Site over plain HTTP, so this may also be the server's own page behind a proxy.
    if (head.sec_fetch_site.empty() && !authority.empty()) {
        p.detail +=
            ". If this is the server's own page behind a proxy, the proxy must pass on the Host header "
            "(nginx: `proxy_set_header Host $http_host;`)";
        if (!allows_host(rules, authority))
            p.detail += ", and the server's configuration needs " + hosts_entry(authority);
    }
    return p;
}

std::optional<Problem> check_forwarded(const AccessRules& rules, const RequestHead& head, const Route* route) {
    if (!head.is_forwarded || !rules.keys.empty() || rules.is_insecure) return std::nullopt;
    // These prove themselves by a signature or a token, or say only whether the server is up.
    constexpr std::array exempt{RouteId::hook,        RouteId::livez,     RouteId::readyz,
                                RouteId::influx_ping, RouteId::first_key, RouteId::first_key_offer};
    if (route != nullptr && std::ranges::count(exempt, route->id) > 0) return std::nullopt;
    const bool is_sender = route != nullptr && route->place == Place::ingest;  // it keeps its events, and retries
    return problem_of({is_sender ? Errc::recovering : Errc::forbidden,
                       "this request came through a proxy, and the server has no API keys, so anybody could read and "
                       "drop everything; nothing was changed. Create a key with `weir key add ops --role admin "
                       "--token-file DATA_DIR/weir.token`, or restart with insecure = true (--insecure) if the proxy "
                       "authenticates its clients"});
}

std::vector<std::string_view> cookies_named(std::string_view field, std::string_view name) {
    constexpr std::size_t tried_max = 16;
    std::vector<std::string_view> values;
    while (!field.empty() && values.size() < tried_max) {
        const std::string_view pair = take_item(field, ';');
        const std::size_t equals = pair.find('=');
        if (equals != pair.npos && trimmed(pair).starts_with(name)) values.push_back(trimmed(pair.substr(equals + 1)));
    }
    return values;
}

std::vector<const auth::Login*> logins_in(std::string_view field, const AccessRules& rules) {
    std::vector<const auth::Login*> logins;
    for (const std::string_view token : cookies_named(field, login_cookie))
        if (const auth::Login* login = auth::find_login(rules.logins, os::Sha256().of(token))) logins.push_back(login);
    return logins;
}

bool is_own_page(const RequestHead& head, const AccessRules& rules) {
    if (!head.sec_fetch_site.empty()) return same_text(head.sec_fetch_site, "same-origin");
    // Over plain HTTP a GET has neither header, wherever it comes from. But another origin can add a header of its own
    // only after a preflight, which does not allow this one.
    if (head.origin.empty()) return head.has_page_mark;
    const std::string host(head.host);
    return same_text(head.origin, "https://" + host) || (!rules.tls && same_text(head.origin, "http://" + host));
}

}  // namespace weir::http

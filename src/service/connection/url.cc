#include "connection/url.h"

#include "base/encodings.h"

#include <algorithm>

namespace weir::connection {
namespace {

constexpr std::size_t url_bytes_max = 4096;

// Views into the text of a URL.
struct UrlPieces {
    std::string_view scheme, user;
    std::string_view password;  // with the colon before it
    std::string_view hosts, path, query;
};

// Removes what precedes the first of `marks` from `text`, and returns it.
std::string_view take_until(std::string_view& text, std::string_view marks) {
    const std::string_view taken = text.substr(0, text.find_first_of(marks));
    text.remove_prefix(taken.size());
    return taken;
}

std::string_view without_first(std::string_view text) {
    return text.substr(text.empty() ? 0 : 1);
}

std::optional<UrlPieces> pieces_of_url(std::string_view text) {
    const std::size_t scheme_end = text.find("://");
    if (scheme_end == std::string_view::npos) return std::nullopt;
    UrlPieces url;
    url.scheme = text.substr(0, scheme_end);
    text.remove_prefix(scheme_end + 3);
    url.hosts = take_until(text, "/?");
    url.path = take_until(text, "?");
    url.query = without_first(text);
    if (const std::size_t at = url.hosts.rfind('@'); at != std::string_view::npos) {
        url.password = url.hosts.substr(0, at);
        url.user = take_until(url.password, ":");
        url.hosts.remove_prefix(at + 1);
    }
    return url;
}

}  // namespace

Result<Url> split_url(std::string_view text) {
    if (text.size() > url_bytes_max || !(text.empty() || os::is_host_text(text)))
        return Error{Errc::invalid_argument,
                     "url must be at most 4096 ASCII characters without spaces; write a space as %20"};
    const std::optional<UrlPieces> url = pieces_of_url(text);
    if (!url) return Error{Errc::invalid_argument, "url must begin with a scheme, such as postgresql://"};
    if (!url->password.empty())
        return Error{Errc::invalid_argument,
                     "url contains a password: put it into a file, and name that in secret_file"};
    return Url{std::string(url->scheme), percent_decoded(url->user), std::string(url->hosts), std::string(url->path),
               std::string(url->query)};
}

std::string take_password(std::string& url) {
    const std::string_view written = pieces_of_url(url).value_or(UrlPieces()).password;
    if (written.empty()) return {};
    std::string password = percent_decoded(written.substr(1));
    url.erase(static_cast<std::size_t>(written.data() - url.data()), written.size());
    return password;
}

std::vector<std::pair<std::string_view, std::string_view>> query_options(std::string_view query) {
    std::vector<std::pair<std::string_view, std::string_view>> options;
    for (; !query.empty(); query = without_first(query)) {
        const std::string_view name = take_until(query, "=&");
        options.emplace_back(name, without_first(take_until(query, "&")));
    }
    return options;
}

std::string Url::option(std::string_view name) const {
    for (const auto& [key, value] : query_options(query))
        if (key == name) return percent_decoded(value);
    return {};
}

Result<os::HostPort> server_in(std::string_view hosts, std::uint16_t default_port) {
    Result<os::HostPort> server = os::parse_host_port(hosts);
    return server ? server : os::parse_host_port(concat(hosts, ':', default_port));
}

std::optional<HttpUrl> parse_http_url(std::string_view text) {
    const Result<Url> split = split_url(text);
    if (!split) return std::nullopt;
    const Url& url = split.value();
    const bool is_tls = url.scheme == "https";
    const Result<os::HostPort> server = server_in(url.hosts, is_tls ? 443 : 80);
    if ((!is_tls && url.scheme != "http") || !url.user.empty() || !server || url.hosts.find('#') != std::string::npos)
        return std::nullopt;
    return HttpUrl{is_tls, server.value(), concat(url.scheme, "://", url.hosts),
                   concat(url.path.empty() ? "/" : url.path, url.query.empty() ? "" : "?", url.query)};
}

std::optional<HttpUrl> parse_origin(std::string_view text) {
    std::optional<HttpUrl> url = parse_http_url(text);
    return url && url->origin == text ? url : std::nullopt;
}

}  // namespace weir::connection

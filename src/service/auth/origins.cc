#include "auth/origins.h"

#include "base/ascii.h"
#include "base/text.h"

#include <algorithm>

namespace weir::auth {
namespace {

bool is_origin_pattern(std::string_view text) {
    if (text == "*") return true;
    const std::size_t scheme_end = text.find("://");
    if (scheme_end == text.npos || scheme_end == 0 || !is_word_with(text.substr(0, scheme_end), "+-.")) return false;
    std::string_view host = text.substr(scheme_end + 3);
    if (host.starts_with("*.")) host.remove_prefix(2);
    if (const std::size_t colon = host.rfind(':'); colon != host.npos && !host.ends_with(']')) {
        if (!is_digits(host.substr(colon + 1))) return false;
        host = host.substr(0, colon);
    }
    if (host.starts_with('[') && host.ends_with(']')) return is_word_with(host.substr(1, host.size() - 2), ":");
    return !host.empty() && !host.starts_with('.') && is_word_with(host, "-_.");
}

// Browsers leave these ports out of an origin, so such an entry would never match.
bool names_default_port(std::string_view text) {
    return (text.starts_with("https://") && text.ends_with(":443")) ||
           (text.starts_with("http://") && text.ends_with(":80"));
}

bool matches_origin(std::string_view pattern, std::string_view origin) {
    if (pattern == "*") return true;
    const std::size_t star = pattern.find('*');
    if (star == pattern.npos) return same_text(pattern, origin);
    if (origin.size() < pattern.size()) return false;
    const std::string_view tail = pattern.substr(star + 1);
    const std::size_t tail_at = origin.size() - tail.size();
    return same_text(origin.substr(0, star), pattern.substr(0, star)) && same_text(origin.substr(tail_at), tail) &&
           is_word_with(origin.substr(star, tail_at - star), "-_.");
}

}  // namespace

Status check_origins(const std::vector<std::string>& origins) {
    if (origins.size() > origins_max || join_with(origins, ",").size() > origins_bytes_max)
        return make_error(Errc::invalid_argument, "there can be at most ", origins_max, " origins of ",
                          origins_bytes_max, " bytes in all; https://*.example.com covers all subdomains");
    for (const std::string& origin : origins) {
        if (is_origin_pattern(origin) && !names_default_port(origin)) continue;
        return make_error(Errc::invalid_argument, '"', printable(origin.substr(0, 100)),
                          "\" is not an origin: write https://example.com, https://*.example.com or *, without a "
                          "path, a final slash or the default port");
    }
    return {};
}

bool allows_origin(const std::vector<std::string>& origins, std::string_view origin) {
    constexpr std::size_t origin_bytes_max = 300;
    if (origin.size() > origin_bytes_max || !is_word_with(origin, "+-_.:/[]")) return false;
    return std::ranges::any_of(origins, [origin](const std::string& one) { return matches_origin(one, origin); });
}

}  // namespace weir::auth

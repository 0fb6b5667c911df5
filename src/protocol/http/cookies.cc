#include "http/detail/cookies.h"

#include "base/ascii.h"

#include <algorithm>
#include <string>

namespace weir::http {

std::vector<std::string_view> cookies_named(std::string_view field, std::string_view name) {
    constexpr std::size_t tried_max = 16;
    std::vector<std::string_view> values;
    while (!field.empty() && values.size() < tried_max) {
        const std::string_view pair = field.substr(0, field.find(';'));
        field.remove_prefix(std::min(pair.size() + 1, field.size()));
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

// What keeps a web page that a user visits from reading or changing anything here: the name it came by (DNS
// rebinding) and where it came from (cross-site requests). Programs that are not browsers send neither field and
// pass. Also when the cookie of a login counts. Pure functions; any thread.
#pragma once

#include "http/access_rules.h"
#include "http/detail/parser.h"
#include "http/detail/problem.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::http {

struct Route;

// What a page of a configured origin is told with each answer: that it may read it, and which of its fields.
std::string cors_fields(std::string_view origin);
// The fields that such a page may send, for its preflight, which asked for `requested`: a CloudEvent has an attribute
// of any name in a field, and browsers know no "ce-*".
std::string fields_allowed(std::string_view requested);

// Whether a browser sent it: programs have no reason to send these fields.
inline bool is_browser(const RequestHead& head) {
    return !head.origin.empty() || !head.sec_fetch_site.empty();
}

// `is_page`: the request is for the page itself, to which other sites may link.
std::optional<Problem> check_browser(const AccessRules& rules, const RequestHead& head, bool is_page);
// A proxy makes a server on loopback reachable from anywhere. `route`: null if there is none.
std::optional<Problem> check_forwarded(const AccessRules& rules, const RequestHead& head, const Route* route);
bool allows_origin(const AccessRules& rules, std::string_view origin);  // configured: it gets CORS fields
bool allows_host(const AccessRules& rules, std::string_view host);      // host[:port]

// The cookies of a login (RFC 6265). Browsers share cookies between the ports of a host. So the name of a login's
// cookie ends in the port, and all cookies that begin with that name are tried. They have no Path: the default is the
// folder of /login, which is right behind a proxy too.
inline constexpr std::string_view login_cookie = "weir_login", attempt_cookie = "weir_sso";

// The values of the first few cookies whose names begin with `name`. `field`: the header Cookie.
std::vector<std::string_view> cookies_named(std::string_view field, std::string_view name);
std::vector<const auth::Login*> logins_in(std::string_view field, const AccessRules& rules);

// Whether this server's own page sent the request. A page of [http] origins is not that.
bool is_own_page(const RequestHead& head, const AccessRules& rules);

}  // namespace weir::http

// The cookies of a login (RFC 6265), and when they count.
//
// Browsers share cookies between the ports of a host. So the name of a login's cookie ends in the port, and all cookies
// that begin with that name are tried. They have no Path: the default is the folder of /login, which is right behind a
// proxy too.
#pragma once

#include "http/access_rules.h"
#include "http/detail/parser.h"

#include <string_view>
#include <vector>

namespace weir::http {

inline constexpr std::string_view login_cookie = "weir_login", attempt_cookie = "weir_sso";

// The values of the first few cookies whose names begin with `name`. `field`: the header Cookie.
std::vector<std::string_view> cookies_named(std::string_view field, std::string_view name);
std::vector<const auth::Login*> logins_in(std::string_view field, const AccessRules& rules);

// Whether this server's own page sent the request. A page of [http] origins is not that.
bool is_own_page(const RequestHead& head, const AccessRules& rules);

}  // namespace weir::http

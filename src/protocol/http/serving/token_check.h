// How a token comes over HTTP: `Authorization: Bearer TOKEN`, on the routes of takes_tokens(). A tail also takes
// `?token=TOKEN`, because an EventSource cannot send a header. Pure functions.
#pragma once

#include "http/access_rules.h"
#include "http/detail/parser.h"
#include "http/detail/routes.h"
#include "http/server.h"

#include <optional>
#include <string>
#include <string_view>

namespace weir::http {

// Returns nothing if the route takes none, or if the request has none. `route` may be null.
std::optional<std::string> offered_token(const Route* route, const RequestHead& head);

// A preflight has no token, so every origin passes it. The request that follows is checked.
bool preflights_token(const RequestHead& head);
std::string token_preflight_fields(std::string_view origin);

inline const std::string& token_secret(const ServerOptions& options, const AccessRules& rules) {
    return rules.token_secret.empty() ? options.own_token_secret : rules.token_secret;
}

}  // namespace weir::http

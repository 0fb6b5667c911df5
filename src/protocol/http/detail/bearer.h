// API keys over HTTP: `Authorization: Bearer KEY` (RFC 6750), and what a route's row asks of the key. For senders
// that cannot write Bearer, the schemes Token, ApiKey and Basic carry the same key.
#pragma once

#include "auth/authenticator.h"
#include "auth/login.h"
#include "http/detail/parser.h"
#include "http/detail/problem.h"
#include "http/detail/routes.h"

#include <optional>
#include <string>
#include <string_view>

namespace weir::http {

// Whether the request may go where `needs` is wanted; `caller` is set, except for its peer, unless the answer is a
// problem (401, 403; 404 for a stream outside of the key's scope). `route` is for messages only. `login` stands in for
// a key. Owner: the loop.
std::optional<Problem> check_bearer(auth::Authenticator& keys, const RequestHead& head, Permission needs,
                                    std::string_view route, auth::Caller& caller, const auth::Login* login = nullptr);

// Returns the key in the value of an Authorization header. `decoded` may hold the result.
std::optional<std::string_view> secret_of(std::string_view field, std::string& decoded);

// The 403 for a failed Authenticator::check_role(), with the challenge that names the role.
Problem role_problem(const Error& error, auth::Role needed);

}  // namespace weir::http

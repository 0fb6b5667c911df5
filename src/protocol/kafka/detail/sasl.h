// SASL PLAIN (RFC 4616) with API keys: the user is the key's name, and the password is the key.
#pragma once

#include "auth/authenticator.h"
#include "base/result.h"
#include "kafka/detail/call.h"

#include <string_view>

namespace weir::kafka {

// `token`: authorisation id, NUL, user, NUL, password. A server without keys takes any user and password.
// Errors: unauthorised; the connection must end then.
Status log_in(auth::Authenticator& authenticator, Login& login, std::string_view token);

}  // namespace weir::kafka

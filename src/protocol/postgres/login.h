// Who a client is. The user is the name of an API key, and the password is the key.
#pragma once

#include "auth/authenticator.h"
#include "postgres/variables.h"
#include "postgres/wire.h"

#include <string>
#include <string_view>

namespace weir::postgres {

struct Login {
    std::string user, database;
    Variables variables;
};

// If the client asks for a newer protocol, `out` gets the message that names ours.
Checked<Login> read_login(const Startup& startup, std::string& out);
Checked<auth::Caller> identify(auth::Authenticator& keys, const Login& login, std::string_view password,
                               std::string peer);

}  // namespace weir::postgres

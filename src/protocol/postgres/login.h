// Who a client is. The user is the name of an API key, and the password is the key.
#pragma once

#include "auth/authenticator.h"
#include "auth/scram.h"
#include "postgres/variables.h"
#include "postgres/wire.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::postgres {

struct Login {
    std::string user, database;
    Variables variables;
    std::optional<auth::ScramExchange> scram = {};  // nullopt: the client sends its password as it is
};

// If the client asks for a newer protocol, `out` gets the message that names ours.
Checked<Login> read_login(const Startup& startup, std::string& out);
// These two put the message into `out` that asks the client for its password. `seed`: see auth::ScramExchange.
void ask_for_password(std::string& out);
void ask_for_scram(Login& login, std::uint64_t seed, std::string& out);
// Takes a whole message that answers one of them. nullopt: the client must answer what is now in `out`.
Checked<std::optional<auth::Caller>> read_password(auth::Authenticator& keys, Login& login, std::string_view message,
                                                   const std::string& peer, std::string& out);
// Finds the caller by the password itself. Without keys, any password is right.
Checked<auth::Caller> identify(auth::Authenticator& keys, const Login& login, std::string_view password,
                               std::string peer);

}  // namespace weir::postgres

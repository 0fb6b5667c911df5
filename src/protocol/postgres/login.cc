#include "postgres/login.h"

#include <algorithm>
#include <utility>

namespace weir::postgres {
namespace {

// "-c name=value --name=value". A backslash protects the next character.
Checked<> set_options(std::string_view options, Variables& variables) {
    for (std::size_t i = 0; i < options.size(); ++i) {
        std::string word;
        for (; i < options.size() && options[i] != ' '; ++i)
            word += options[i] == '\\' && i + 1 < options.size() ? options[++i] : options[i];
        if (word.starts_with("-c") || word.starts_with("--")) word.erase(0, 2);
        if (word.empty()) continue;
        const std::size_t equals = word.find('=');
        if (equals == std::string::npos) return Problem{"42601", "invalid option " + word + "; write -c name=value"};
        std::string name = word.substr(0, equals);
        std::ranges::replace(name, '-', '_');
        TRY(variables.set(name, word.substr(equals + 1), false));
    }
    return {};
}

}  // namespace

Checked<Login> read_login(const Startup& startup, std::string& out) {
    std::string user, database, extensions;
    for (const auto& [name, value] : startup.parameters) {
        if (name == "user") put_utf8(user, value);
        if (name == "database") put_utf8(database, value);
    }
    if (user.empty()) return Problem{"28000", "no user name was given; use the name of an API key"};
    Login login{user, database.empty() ? user : database, Variables(user)};
    for (const auto& [name, value] : startup.parameters) {
        if (name.starts_with("_pq_."))
            extensions += name + '\0';
        else if (name == "options")
            TRY(set_options(value, login.variables));
        else if (name != "user" && name != "database")
            TRY(login.variables.set(name, value, false));
    }
    login.variables.keep_as_initial();
    if (startup.minor_version > 0 || !extensions.empty()) {
        std::string body;
        put32(body, 3 << 16);
        put32(body, std::ranges::count(extensions, '\0'));
        put_message(out, 'v', body + extensions);
    }
    return login;
}

Checked<auth::Caller> identify(auth::Authenticator& keys, const Login& login, std::string_view password,
                               std::string peer) {
    constexpr std::string_view what = "PostgreSQL";
    // The same text in both cases, so that it tells nobody that a password is some other user's key.
    Problem wrong{"28P01", "password authentication failed for user \"" + login.user +
                               "\": the user is an API key's name, and the password is the key"};
    auth::Caller caller;
    caller.peer = std::move(peer);
    if (const Status known = keys.identify(password, what, caller); !known)
        return known.error().code == Errc::recovering ? Problem{"57P03", known.error().detail} : wrong;
    if (keys.has_keys() && caller.name != login.user) {
        keys.note(auth::Failure::wrong_key, caller, what);
        return wrong;
    }
    if (const Status may = keys.check_role(caller, auth::Role::reader, what); !may)
        return Problem{"42501", may.error().detail};
    return caller;
}

}  // namespace weir::postgres

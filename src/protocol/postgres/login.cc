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

constexpr std::string_view login_port_name = "PostgreSQL", scram_mechanism = "SCRAM-SHA-256";

enum class AuthenticationStep : std::uint8_t { password = 3, sasl = 10, sasl_continue = 11, sasl_final = 12 };

void put_authentication(std::string& out, AuthenticationStep step, std::string_view rest = {}) {
    std::string body;
    put32(body, static_cast<std::int64_t>(step));
    put_message(out, 'R', body.append(rest));
}

// The same text whatever is wrong, so that it tells nobody that a password is some other user's key.
Problem wrong_password(const Login& login) {
    return {"28P01", "password authentication failed for user \"" + login.user +
                         "\": the user is an API key's name, and the password is the key"};
}

Problem login_problem(const Login& login, const Error& error) {
    if (error.code == Errc::recovering) return {"57P03", error.detail};
    return error.code == Errc::invalid_argument ? Problem{"08P01", error.detail} : wrong_password(login);
}

Checked<> check_may_query(auth::Authenticator& keys, const auth::Caller& caller) {
    if (const Status may = keys.check_role(caller, auth::Role::reader, login_port_name); !may)
        return Problem{"42501", may.error().detail};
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

void ask_for_password(std::string& out) {
    put_authentication(out, AuthenticationStep::password);
}

void ask_for_scram(Login& login, std::uint64_t seed, std::string& out) {
    login.scram.emplace(os::Hash::sha256, login_port_name, seed, login.user);
    put_authentication(out, AuthenticationStep::sasl, std::string(scram_mechanism).append(2, '\0'));
}

Checked<std::optional<auth::Caller>> read_password(auth::Authenticator& keys, Login& login, std::string_view message,
                                                   const std::string& peer, std::string& out) {
    constexpr std::size_t head_bytes = 5;
    if (!message.starts_with('p') || message.size() < head_bytes) return Problem{"08P01", "expected a password"};
    if (!login.scram) return std::optional(TRY(identify(keys, login, TRY(parse_message(message)).text, peer)));
    std::string_view token = message.substr(head_bytes);
    if (!login.scram->has_begun()) {
        Reader in(token);
        const std::string_view mechanism = in.text();
        token = in.value().value_or("");
        if (!in.ok() || !in.at_end() || mechanism != scram_mechanism)
            return Problem{"08P01", "expected the first message of SCRAM-SHA-256"};
    }
    auth::Caller caller;
    caller.peer = peer;
    const Result<std::string> answer = login.scram->answer(keys, token, caller);
    if (!answer) return login_problem(login, answer.error());
    const bool is_done = login.scram->is_done();
    if (is_done) TRY(check_may_query(keys, caller));
    put_authentication(out, is_done ? AuthenticationStep::sasl_final : AuthenticationStep::sasl_continue,
                       answer.value());
    return is_done ? std::optional(std::move(caller)) : std::nullopt;
}

Checked<auth::Caller> identify(auth::Authenticator& keys, const Login& login, std::string_view password,
                               std::string peer) {
    auth::Caller caller;
    caller.peer = std::move(peer);
    if (const Status known = keys.identify(password, login_port_name, caller); !known)
        return login_problem(login, known.error());
    if (keys.has_keys() && caller.name != login.user) {
        keys.note(auth::Failure::wrong_key, caller, login_port_name);
        return wrong_password(login);
    }
    TRY(check_may_query(keys, caller));
    return caller;
}

}  // namespace weir::postgres

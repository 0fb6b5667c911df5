// POST and DELETE /v1/keys/{key}, and /v1/first-key. sys.keys lists them.
#include "auth/activity.h"
#include "auth/origins.h"
#include "base/json_text.h"
#include "base/text.h"
#include "http/detail/call.h"
#include "http/detail/json_object.h"
#include "http/detail/read_wait.h"
#include "login/keyring.h"
#include "record/time.h"
#include "statement/customers.h"
#include "statement/public_keys.h"

#include <string>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

Result<login::Keyring*> keyring_for(const RouteContext& context, const Call& call) {
    TRY(context.statements.auth.check_manages_keys(call.caller, call.route->pattern));
    if (context.options.keyring == nullptr) return Error{Errc::unsupported, "this server stores no keys"};
    return context.options.keyring;
}

Result<sql::StreamScope> scope_parameter(const Parameters& parameters, const char* name, sql::StreamScope otherwise) {
    const auto text = parameter(parameters, name);
    auto scope = text ? login::scope_of(*text) : std::move(otherwise);
    if (!scope) return bad_input(name + (": " + scope.error().detail));
    return scope;
}

Result<std::uint64_t> rate_parameter(const Parameters& parameters, const std::string& name) {
    const auto text = parameter(parameters, name);
    const std::int64_t rate = text ? parse_unsigned(*text, auth::RateLimit::rate_max).value_or(0) : 0;
    if (text && rate == 0) return make_error(Errc::invalid_argument, name, " must be a whole number from 1 to 10^12");
    return static_cast<std::uint64_t>(rate);
}

Result<std::int64_t> expiry_parameter(const Parameters& parameters, std::int64_t now_ms) {
    constexpr std::int64_t lifetime_ms_max = 36'500 * std::int64_t{86'400'000};
    const auto text = parameter(parameters, "expires");
    if (!text) return std::int64_t{0};
    const auto time_ms = record::parse_time_literal(*text);
    const std::int64_t left_ms = time_ms ? *time_ms - now_ms : record::parse_duration_ms(*text).value_or(0);
    if (left_ms > 0 && left_ms <= lifetime_ms_max) return now_ms + left_ms;
    return bad_input("expires must be a duration such as 30d, or a date or time, within the next 100 years");
}

Result<auth::PublicKey> public_key_of(auth::ApiKey key, const Parameters& parameters) {
    if (!key.streams.is_limited() || key.streams.text(",").find('*') != std::string::npos)
        return bad_input("a public key needs streams: the whole name of each stream that it may send to, without *");
    if (parameter(parameters, "groups")) return bad_input("a public key cannot have groups");
    key.groups = {};
    if (key.limit.events_per_second == 0) key.limit.events_per_second = auth::PublicKey::events_per_second_default;
    if (key.limit.bytes_per_second == 0) key.limit.bytes_per_second = 10 * limits::mib;
    auth::PublicKey made{std::move(key), login::comma_list(parameter(parameters, "origins").value_or(""))};
    if (made.origins.empty())
        return bad_input("a public key needs origins, such as https://shop.example, or * for any");
    TRY(auth::check_origins(made.origins));
    if (const auto rate = parameter(parameters, "per_address"))
        made.per_address =
            static_cast<std::uint64_t>(parse_unsigned(*rate, auth::PublicKey::per_address_max).value_or(0));
    if (made.per_address == 0) return bad_input("per_address must be a whole number from 1 to 1,000,000");
    return made;
}

Result<std::string> first_key_token_file(const RouteContext& context) {
    if (!context.options.first_key_token_file) return Error{Errc::conflict, "this server offers no first key"};
    return context.options.first_key_token_file();
}

}  // namespace

Result<Answer> handle_first_key_offer(const RouteContext& context, const Call&, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {}));
    const std::string file = TRY(first_key_token_file(context));
    return json_answer({{"token_file", file}});
}

// The token is in the body, because proxies and the audit trail record addresses.
Result<Answer> handle_first_key(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    constexpr const char* wanted = R"(the body must be {"name": "...", "token": "..."})";
    auth::Authenticator& keys = context.statements.auth;
    TRY(check_known(parameters, {}));
    TRY(keys.check_changes(call.caller, call.route->pattern));
    const Json body = TRY(read_json_object(call.body, wanted));
    const auto name_at = body.find("name"), token_at = body.find("token");
    if (name_at == body.end() || token_at == body.end() || !name_at->is_string() || !token_at->is_string())
        return bad_input(wanted);
    const std::string name = name_at->get<std::string>();
    std::string token = token_at->get<std::string>();
    std::erase_if(token, [](char c) { return c == ' ' || c == '\n' || c == '\r'; });  // of its file, or of pasting
    TRY(auth::check_key_name(name));
    TRY(first_key_token_file(context));
    const Result<std::string> secret = context.options.make_first_key(token, name);
    if (!secret && secret.error().code == Errc::forbidden)
        keys.note(auth::Failure::wrong_key, call.caller, call.route->pattern);
    if (!secret) return secret.error();
    keys.activity().note_change({call.caller.peer, name, auth::Role::admin}, "first_key", name, "POST /v1/first-key");
    keys.activity().store();
    return json_answer({{"name", name},
                        {"role", "admin"},
                        {"key", secret.value()},
                        {"warning", "from now on, senders and readers without a key are refused"}});
}

Result<Answer> handle_add_key(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {"role", "streams", "groups", "events_per_second", "bytes_per_second", "expires",
                                 "strict", "careful", "all_customers", "per_customer", "origins", "per_address"}));
    login::Keyring& keyring = *TRY(keyring_for(context, call));
    TRY(auth::check_key_name(call.parameter));
    if (call.rules->keys.empty()) {
        const std::string file = TRY(first_key_token_file(context));
        return make_error(Errc::conflict,
                          "this server has no key yet. The first one is an admin's, and senders without a key will "
                          "stop when it exists. To make it, run on the server's machine: weir key add ",
                          call.parameter, " --role admin --token-file ", file);
    }
    const std::string_view role_text = parameter(parameters, "role").value_or("");
    const bool is_public = role_text == auth::public_role;
    const auto role = is_public ? auth::Role::sender : auth::parse_role(role_text);
    if (!role) return bad_input("role must be sender, reader, writer or admin, or public for a web page");
    if (!is_public && (parameter(parameters, "origins") || parameter(parameters, "per_address")))
        return bad_input("only a key with the role public can have origins and per_address");
    auth::ApiKey key{call.parameter, {}, *role, TRY(scope_parameter(parameters, "streams", {}))};
    key.groups = TRY(scope_parameter(parameters, "groups", key.streams));
    key.limit.events_per_second = TRY(rate_parameter(parameters, "events_per_second"));
    key.limit.bytes_per_second = TRY(rate_parameter(parameters, "bytes_per_second"));
    key.is_strict = TRY(flag_parameter(parameters, "strict"));
    if (key.is_strict && key.role == auth::Role::sender)
        return bad_input("strict is for the PostgreSQL port, which needs the role reader, writer or admin");
    key.is_careful = TRY(flag_parameter(parameters, "careful"));
    if (key.is_careful && key.role == auth::Role::sender)
        return bad_input("careful is for SQL, which needs the role reader, writer or admin");
    key.reads_all_customers = TRY(flag_parameter(parameters, "all_customers"));
    if (key.reads_all_customers && key.role == auth::Role::sender)
        return bad_input("all_customers is for reading, which needs the role reader or writer");
    key.is_per_customer = TRY(flag_parameter(parameters, "per_customer"));
    if (key.is_per_customer && key.role != auth::Role::reader && key.role != auth::Role::writer)
        return bad_input("a per-customer key needs the role reader, or writer if it also sends events");
    if (key.is_per_customer && key.reads_all_customers)
        return bad_input("a per-customer key must name its customers, so it cannot have all_customers");
    const std::int64_t expires_at_ms = TRY(expiry_parameter(parameters, context.parts.clock.wall_ms()));
    std::string secret, warning;
    if (is_public) {
        auth::PublicKey wanted = TRY(public_key_of(key, parameters));
        TRY(statement::check_public_key(context.statements, call.caller, key.streams));
        secret = TRY(keyring.add_public_key(call.caller, std::move(wanted), expires_at_ms));
    } else {
        secret = TRY(keyring.add_key(call.caller, key, expires_at_ms));
        // Its backend may never create a token, which would give these warnings.
        if (key.is_per_customer)
            warning = join_with(texts_of(statement::clause_warnings(context.statements, key.streams)), ". Also, ");
    }
    return json_answer({{"name", key.name},
                        {"role", role_text},
                        {"key", secret},
                        JsonMember("warning", warning).only_if(!warning.empty()),
                        JsonMember("expires_at", record::format_rfc3339(expires_at_ms)).only_if(expires_at_ms != 0)});
}

Result<Answer> handle_remove_key(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    login::Keyring& keyring = *TRY(keyring_for(context, call));
    const login::Keyring::Removed removed = TRY(keyring.remove_key(call.parameter));
    const std::string behind = join_with(removed.behind, ", "), made = json_strings(removed.keys_made);
    const std::string warning = behind + " did not confirm, and may accept the key until back in the cluster";
    return json_answer({{"name", call.parameter},
                        JsonMember("warning", warning).only_if(!behind.empty()),
                        JsonMember("keys_made", RawJson{made}).only_if(!removed.keys_made.empty())});
}

}  // namespace weir::http

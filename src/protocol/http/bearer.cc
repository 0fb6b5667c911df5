#include "http/detail/bearer.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "http/detail/browser.h"
#include "http/detail/media_type.h"
#include "record/json.h"

#include <algorithm>
#include <string>

namespace weir::http {
namespace {

constexpr const char* challenge = "Bearer realm=\"weir\"";

// What follows the scheme's name; nullopt: another scheme, or nothing follows.
std::optional<std::string_view> credentials_of(std::string_view field, std::string_view scheme) {
    if (!starts_with_text(field, scheme)) return std::nullopt;
    field.remove_prefix(scheme.size());
    const std::string_view key = trimmed(field);
    if (key.empty() || key.data() == field.data()) return std::nullopt;
    return key;
}

// Of base64("name:password"): the password, or the name if there is none. `decoded` holds the result.
std::optional<std::string_view> password_of(std::string_view credentials, std::string& decoded) {
    decoded = bytes_of_base64(credentials).value_or("");
    const std::string_view pair = decoded;
    const std::size_t colon = pair.find(':');
    if (colon == pair.npos || !record::is_utf8(pair)) return std::nullopt;
    return colon + 1 == pair.size() ? pair.substr(0, colon) : pair.substr(colon + 1);
}

Problem unauthorised(const std::string& detail, const char* challenge_end) {
    Problem p = problem_of({Errc::unauthorised, detail});
    p.authenticate = concat(challenge, challenge_end);
    return p;
}

std::optional<Problem> identify(auth::Authenticator& keys, const RequestHead& head, std::string_view route,
                                auth::Caller& caller) {
    if (head.authorizations == 0) {
        if (const Status loaded = keys.check_loaded(); !loaded && !head.cookie.empty())
            return problem_of(loaded.error());
        // The page learns from this answer that it must ask for a login, so nobody has failed yet.
        const bool is_page = head.has_page_mark || same_text(head.sec_fetch_site, "same-origin");
        if (!is_page || !cookies_named(head.cookie, login_cookie).empty())
            keys.note(auth::Failure::missing, caller, route);
        // These routes need no key, so a request gets here only with a wrong method or path.
        if (head.path().starts_with("/v1/hooks/") || head.path().starts_with("/v1/public/"))
            return unauthorised("use POST /v1/hooks/NAME or POST /v1/public/STREAM?key=, with no slash after the name",
                                "");
        return unauthorised(
            "this server wants an API key: send Authorization: Bearer KEY (weir: --api-key-file or WEIR_API_KEY)", "");
    }
    std::string decoded;
    const auto secret = secret_of(head.authorization, decoded);
    if (!secret || head.authorizations > 1) {
        keys.note(auth::Failure::malformed, caller, route);
        return unauthorised("the field Authorization must be there once and say: Bearer KEY (or Token, ApiKey, Basic)",
                            ", error=\"invalid_request\"");
    }
    const Status known = keys.identify(*secret, route, caller);
    if (!known && known.error().code == Errc::recovering) return problem_of(known.error());
    if (!known) return unauthorised(known.error().detail, ", error=\"invalid_token\"");
    return std::nullopt;
}

auth::Role role_for(Permission needs) {
    if (needs == Permission::admin) return auth::Role::admin;
    return needs == Permission::write ? auth::Role::writer : auth::Role::reader;
}

// A per-customer key skips check_scope() on these routes.
static_assert(std::ranges::all_of(routes, [](const Route& route) {
    return !takes_customers(route.id) || route.scope == Scope::filtered;
}));

Status check_scope(auth::Authenticator& keys, const auth::Caller& caller, const Match& match) {
    if (match.route == nullptr || match.route->scope == Scope::filtered) return {};
    if (match.route->scope == Scope::stream) return keys.check_stream(caller, match.parameter, match.route->pattern);
    return keys.check_unlimited(caller, match.route->pattern);
}

}  // namespace

std::optional<std::string_view> secret_of(std::string_view field, std::string& decoded) {
    if (const auto key = credentials_of(field, "Bearer")) return key;
    if (const auto key = credentials_of(field, "Token")) return key;
    if (const auto pair = credentials_of(field, "Basic")) return password_of(*pair, decoded);
    // Beats and Logstash encode "id:key". Elasticsearch's clients send what they are given.
    if (const auto key = credentials_of(field, "ApiKey")) return password_of(*key, decoded).value_or(*key);
    return std::nullopt;
}

std::optional<Problem> check_bearer(auth::Authenticator& keys, const RequestHead& head, Permission needs,
                                    std::string_view route, auth::Caller& caller, const auth::Login* login) {
    caller.name.clear();
    caller.login.reset();
    caller.role = keys.has_keys() ? auth::Role::reader : auth::Role::admin;
    caller.streams = caller.groups = {};
    caller.careful.reset();
    caller.only_reads = caller.is_per_customer = false;
    caller.meter = nullptr;
    if (!keys.has_keys() || needs == Permission::open) return std::nullopt;
    if (login != nullptr) {
        keys.admit(login->key, caller);
        caller.login = login->token;
    } else if (auto problem = identify(keys, head, route, caller)) {
        return problem;
    }
    if (needs == Permission::any_key) {
        const Status allowed = keys.check_any_role(caller, route);
        return allowed ? std::nullopt : std::optional(problem_of(allowed.error()));
    }
    // Other keys may use every route that their role allows.
    const bool is_narrow = caller.role == auth::Role::sender || caller.streams.is_limited() || caller.is_per_customer;
    const Match match = is_narrow ? match_route(head.method, head.path()) : Match();
    const bool sends = match.route != nullptr && match.route->place == Place::ingest;
    if (caller.is_per_customer && match.route != nullptr && takes_customers(match.route->id)) return std::nullopt;
    Status allowed = sends ? keys.check_sends(caller, route) : keys.check_role(caller, role_for(needs), route);
    if (!allowed && caller.is_per_customer)
        allowed = make_error(Errc::forbidden, head.method, ' ', allowed.error().detail,
                             ". It can read only through /v1/sql, saved queries and tokens, for a named customer");
    if (!allowed) return role_problem(allowed.error(), role_for(needs));
    if (const Status within = check_scope(keys, caller, match); !within) return problem_of(within.error());
    return std::nullopt;
}

Problem role_problem(const Error& error, auth::Role needed) {
    Problem p = problem_of(error);
    p.authenticate = concat(challenge, ", error=\"insufficient_scope\", scope=\"", auth::role_name(needed), "\"");
    return p;
}

}  // namespace weir::http

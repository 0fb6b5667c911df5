#include "http/detail/bearer.h"

#include "http/detail/media_type.h"

#include <string>

namespace weir::http {
namespace {

constexpr std::string_view bearer = "bearer";
constexpr const char* challenge = "Bearer realm=\"weir\"";

// What follows "Bearer"; nullopt: another scheme, or nothing follows.
std::optional<std::string_view> bearer_of(std::string_view field) {
    if (!starts_with_text(field, bearer)) return std::nullopt;
    field.remove_prefix(bearer.size());
    const std::string_view key = trimmed(field);
    if (key.empty() || key.data() == field.data()) return std::nullopt;
    return key;
}

Problem unauthorised(const std::string& detail, const char* challenge_end) {
    Problem p = problem_of({Errc::unauthorised, detail});
    p.authenticate = std::string(challenge) + challenge_end;
    return p;
}

std::optional<Problem> identify(auth::Authenticator& keys, const RequestHead& head, std::string_view route,
                                auth::Caller& caller) {
    if (head.authorizations == 0) {
        keys.note(auth::Failure::missing, caller, route);
        return unauthorised(
            "this server wants an API key: send Authorization: Bearer KEY (weir: --api-key-file or WEIR_API_KEY)", "");
    }
    const auto secret = bearer_of(head.authorization);
    if (!secret || head.authorizations > 1) {
        keys.note(auth::Failure::malformed, caller, route);
        return unauthorised("the field Authorization must be there once and say: Bearer KEY",
                            ", error=\"invalid_request\"");
    }
    const Status known = keys.identify(*secret, route, caller);
    if (!known) return unauthorised(known.error().detail, ", error=\"invalid_token\"");
    return std::nullopt;
}

auth::Role role_for(Permission needs) {
    if (needs == Permission::admin) return auth::Role::admin;
    return needs == Permission::write ? auth::Role::writer : auth::Role::reader;
}

Status check_scope(auth::Authenticator& keys, const auth::Caller& caller, const Match& match) {
    if (match.route == nullptr || match.route->scope == Scope::filtered) return {};
    if (match.route->scope == Scope::stream) return keys.check_stream(caller, match.parameter, match.route->pattern);
    return keys.check_unlimited(caller, match.route->pattern);
}

}  // namespace

std::optional<Problem> check_bearer(auth::Authenticator& keys, const RequestHead& head, Permission needs,
                                    std::string_view route, auth::Caller& caller) {
    caller.name.clear();
    caller.role = keys.has_keys() ? auth::Role::reader : auth::Role::admin;
    caller.streams = {};
    caller.only_reads = false;
    if (!keys.has_keys() || needs == Permission::open) return std::nullopt;
    if (auto problem = identify(keys, head, route, caller)) return problem;
    // Other keys may use every route that their role allows.
    const bool is_narrow = caller.role == auth::Role::sender || caller.streams.is_limited();
    const Match match = is_narrow ? match_route(head.method, head.target.substr(0, head.target.find('?'))) : Match();
    const bool sends = match.route != nullptr && match.route->place == Place::ingest;
    const Status allowed = sends ? keys.check_sends(caller, route) : keys.check_role(caller, role_for(needs), route);
    if (!allowed) return role_problem(allowed.error(), role_for(needs));
    if (const Status within = check_scope(keys, caller, match); !within) return problem_of(within.error());
    return std::nullopt;
}

Problem role_problem(const Error& error, auth::Role needed) {
    Problem p = problem_of(error);
    p.authenticate =
        std::string(challenge) + ", error=\"insufficient_scope\", scope=\"" + auth::role_name(needed) + "\"";
    return p;
}

}  // namespace weir::http

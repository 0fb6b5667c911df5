#include "http/auth.h"

#include "base/utf8.h"
#include "http/detail/authenticator.h"
#include "http/detail/media_type.h"
#include "obs/log.h"

#include <algorithm>

namespace weir::http {
namespace {

constexpr std::int64_t log_every_us = 1'000'000;
constexpr std::string_view bearer = "bearer";
constexpr const char* challenge = "Bearer realm=\"weir\"";

// In the order of AuthFailure.
constexpr std::array<const char*, auth_failures> failure_names{"missing", "malformed", "wrong_key", "role"};

// What follows "Bearer"; nullopt: another scheme, or nothing follows.
std::optional<std::string_view> bearer_of(std::string_view field) {
    if (!starts_with_text(field, bearer)) return std::nullopt;
    field.remove_prefix(bearer.size());
    const std::string_view key = trimmed(field);
    if (key.empty() || key.data() == field.data()) return std::nullopt;
    return key;
}

Problem unauthorised(AuthFailure reason) {
    Problem p;
    p.status = 401;
    p.code = errc_name(Errc::unauthorised);
    p.authenticate = challenge;
    switch (reason) {
        case AuthFailure::malformed:
            p.detail = "the field Authorization must be there once and say: Bearer KEY";
            p.authenticate += ", error=\"invalid_request\"";
            break;
        case AuthFailure::wrong_key:
            p.detail = "this server does not know the API key";
            p.authenticate += ", error=\"invalid_token\"";
            break;
        case AuthFailure::missing:
        case AuthFailure::role:
            p.detail =
                "this server wants an API key: send Authorization: Bearer KEY (weir: --api-key-file or WEIR_API_KEY)";
            break;
    }
    return p;
}

// What a key that is limited to some streams may use. Every other route, also a new one, is 403 for it.
constexpr std::array routes_of_a_stream{RouteId::ingest, RouteId::stream,    RouteId::events,
                                        RouteId::event,  RouteId::histogram, RouteId::tail};
// The handlers of these apply Caller::streams themselves, or say nothing about streams.
constexpr std::array routes_that_filter{RouteId::sql,    RouteId::streams, RouteId::views, RouteId::view_tail,
                                        RouteId::socket, RouteId::queries, RouteId::query, RouteId::cluster};

std::string limit_text(const Caller& caller) {
    return "; this key (" + caller.name + ") is limited to the streams " + caller.streams.text(", ");
}

Role role_for(Permission needs) {
    if (needs == Permission::admin) return Role::admin;
    return needs == Permission::write ? Role::writer : Role::reader;
}

}  // namespace

const char* role_name(Role role) {
    switch (role) {
        case Role::sender:
            return "sender";
        case Role::reader:
            return "reader";
        case Role::writer:
            return "writer";
        case Role::admin:
            return "admin";
    }
    return "reader";
}

std::optional<Role> parse_role(std::string_view text) {
    for (const Role role : roles)
        if (text == role_name(role)) return role;
    return std::nullopt;
}

Authenticator::Authenticator(std::vector<ApiKey> keys, obs::Metrics& metrics, Clock& clock)
    : keys_(std::move(keys)), clock_(clock) {
    for (std::size_t i = 0; i < auth_failures; ++i)
        failures_[i] = metrics.counter("weir_auth_failures_total", "Requests refused for want of a key or a role",
                                       {{"reason", failure_names[i]}});
}

std::optional<Problem> Authenticator::check(const RequestHead& head, Permission needs, std::string_view route,
                                            Caller& caller) {
    caller.name.clear();
    caller.role = keys_.empty() ? Role::admin : Role::reader;
    caller.streams = {};
    caller.only_reads = false;
    if (keys_.empty() || needs == Permission::open) return std::nullopt;
    AuthFailure reason = AuthFailure::missing;
    const ApiKey* key = nullptr;
    if (head.authorizations > 0) {
        const auto presented = bearer_of(head.authorization);
        reason = presented && head.authorizations == 1 ? AuthFailure::wrong_key : AuthFailure::malformed;
        if (reason == AuthFailure::wrong_key) key = find(*presented);
    }
    if (key == nullptr) {
        note(reason, caller, route);
        return unauthorised(reason);
    }
    caller.name = key->name;
    caller.role = key->role;
    caller.streams = key->streams;
    if (key->role != Role::sender && !key->streams.is_limited()) return demand(caller, role_for(needs), route);
    const Match match = match_route(head.method, head.target.substr(0, head.target.find('?')));
    const bool sends = match.route != nullptr && match.route->id == RouteId::ingest;
    if (key->role != Role::sender || !sends) {
        if (auto problem = demand(caller, role_for(needs), route)) return problem;
    }
    return check_scope(caller, match);
}

std::optional<Problem> Authenticator::check_scope(const Caller& caller, const Match& match) {
    if (!caller.streams.is_limited() || match.route == nullptr) return std::nullopt;
    if (std::ranges::count(routes_that_filter, match.route->id) > 0) return std::nullopt;
    if (std::ranges::count(routes_of_a_stream, match.route->id) == 0)
        return refuse_limited(caller, match.route->pattern);
    if (caller.streams.has(match.parameter)) return std::nullopt;
    note(AuthFailure::role, caller, match.route->pattern);
    // Without a look at the catalog, so the answer cannot depend on whether the stream exists.
    return problem_of(
        {Errc::not_found, "there is no stream " + std::string(cut_utf8(match.parameter, 300)) + limit_text(caller)});
}

std::optional<Problem> Authenticator::refuse_limited(const Caller& caller, std::string_view what) {
    if (!caller.streams.is_limited()) return std::nullopt;
    note(AuthFailure::role, caller, what);
    return problem_of({Errc::forbidden, std::string(what) + " is not allowed" + limit_text(caller)});
}

std::optional<Problem> Authenticator::refuse_change(const Caller& caller, std::string_view what) {
    if (!caller.only_reads) return std::nullopt;
    note(AuthFailure::role, caller, what);
    Problem p;
    p.status = 403;
    p.code = errc_name(Errc::forbidden);
    p.detail = std::string(what) + " is not for this page, which only reads ([ui] read_only): use weir or the API";
    return p;
}

std::optional<Problem> Authenticator::demand(const Caller& caller, Role needed, std::string_view what) {
    if (caller.role >= needed) return std::nullopt;
    note(AuthFailure::role, caller, what);
    Problem p;
    p.status = 403;
    p.code = errc_name(Errc::forbidden);
    p.detail = std::string(what) + " needs the role " + role_name(needed) + "; this key (" + caller.name + ") is a " +
               role_name(caller.role);
    p.authenticate = std::string(challenge) + ", error=\"insufficient_scope\", scope=\"" + role_name(needed) + "\"";
    return p;
}

const ApiKey* Authenticator::find(std::string_view presented) {
    if (presented.size() > key_bytes_max) return nullptr;
    const os::Digest digest = sha256_.of(presented);
    const ApiKey* found = nullptr;
    // To the end, hit or not: the time must not tell which key it was.
    for (const ApiKey& key : keys_)
        if (os::same_digest(digest, key.sha256)) found = &key;
    return found;
}

void Authenticator::note(AuthFailure reason, const Caller& caller, std::string_view what) {
    failures_[static_cast<std::size_t>(reason)].add();
    const std::int64_t now = clock_.monotonic_us();
    std::int64_t due = next_line_us_.load();
    if (now < due || !next_line_us_.compare_exchange_strong(due, now + log_every_us)) {
        unlogged_.fetch_add(1);
        return;
    }
    obs::log(obs::Level::warning, "auth_failed",
             {{"reason", failure_names[static_cast<std::size_t>(reason)]},
              {"key", caller.name},
              {"for", std::string(what)},
              {"peer", caller.peer},
              {"not_logged_before", std::to_string(unlogged_.exchange(0))}});
}

}  // namespace weir::http

#include "auth/authenticator.h"

#include "auth/activity.h"
#include "auth/public_key.h"
#include "auth/token.h"
#include "base/check.h"
#include "base/utf8.h"
#include "obs/log.h"

#include <algorithm>

namespace weir::auth {
namespace {

constexpr std::int64_t log_every_us = 1'000'000;

// In the order of Failure.
constexpr std::array failure_names{"missing", "malformed", "wrong_key", "role", "sign_on"};

std::string limit_text(const Caller& caller) {
    return concat("; this key (", caller.name, ") is limited to the streams ", caller.streams.text(", "));
}

void take_rights(const ApiKey& key, Caller& caller) {
    caller.name = key.name;
    caller.role = key.role;
    const bool reads_all = key.role == Role::admin || (key.reads_all_customers && !key.is_per_customer);
    caller.streams = reads_all ? key.streams : key.streams.for_no_customer();
    caller.groups = key.groups;
    caller.careful = key.is_careful ? std::optional(true) : std::nullopt;
    caller.is_per_customer = key.is_per_customer;
}

std::optional<ExpiredKey> find_expired(const Activity& activity, os::Sha256& sha256, std::string_view secret) {
    const auto expired = activity.expired_keys();
    if (expired->empty() || secret.size() > key_bytes_max) return std::nullopt;
    const os::Digest digest = sha256.of(secret);
    for (const ExpiredKey& key : *expired)
        if (os::same_digest(digest, key.sha256)) return key;
    return std::nullopt;
}

}  // namespace

Authenticator::Authenticator(std::vector<ApiKey> keys, obs::Metrics& metrics, Clock& clock, Activity* shared)
    : clock_(clock),
      own_activity_(shared == nullptr ? std::make_unique<Activity>(clock) : nullptr),
      activity_(shared == nullptr ? *own_activity_ : *shared) {
    change(std::move(keys));
    for (std::size_t i = 0; i < failures_.size(); ++i)
        failures_[i] = metrics.counter("weir_auth_failures_total", "Requests refused for want of a key or a role",
                                       {{"reason", failure_names[i]}});
    protected_refusals_ =
        metrics.counter("weir_protected_refused_total", "Statements and Kafka requests that PROTECTED has refused.");
}

Authenticator::~Authenticator() = default;

void Authenticator::change(std::vector<ApiKey> keys) {
    keys_ = std::move(keys);
    awaits_keys_ = activity_.awaits_keys();
    meters_.clear();
    for (const ApiKey& key : keys_)
        meters_.emplace_back(&activity_.meter(key.name))->set_limit(key.limit);
}

Status Authenticator::identify(std::string_view secret, std::string_view what, Caller& caller) {
    const ApiKey* key = has_keys() ? find(secret) : nullptr;
    if (key != nullptr) {
        take_rights(*key, caller);
        caller.meter = meters_[static_cast<std::size_t>(key - keys_.data())];
        return {};
    }
    take_rights({.name = {}, .role = has_keys() ? Role::reader : Role::admin}, caller);
    caller.meter = nullptr;
    if (!has_keys()) return {};
    TRY(check_loaded());
    if (const auto expired = find_expired(activity_, sha256_, secret)) {
        const std::string why = concat("the API key ", expired->name, " expired at ", expired->since);
        note(Failure::wrong_key, {caller.peer, expired->name}, what, why);
        return Error{Errc::unauthorised, why + "; an admin can make a new one with `weir key add`"};
    }
    note(Failure::wrong_key, caller, what);
    if (secret.starts_with(token_prefix))
        return Error{Errc::unauthorised,
                     "a token is not an API key, and opens only its saved queries and its dashboard: send it with "
                     "`Authorization: Bearer` to GET /v1/queries/NAME/rows, or open /embed/NAME?token=TOKEN"};
    if (secret.starts_with(public_prefix)) return Error{Errc::unauthorised, std::string(public_key_usage)};
    return Error{Errc::unauthorised, "this server does not know the API key"};
}

const ApiKey* Authenticator::key_named(std::string_view name) const {
    const auto found = std::ranges::find(keys_, name, &ApiKey::name);
    return found == keys_.end() ? nullptr : &*found;
}

void Authenticator::admit(const ApiKey& key, Caller& caller) {
    take_rights(key, caller);
    caller.meter = &activity_.meter(key.name);
}

Status Authenticator::check_loaded() const {
    if (!awaits_keys_) return {};
    return Error{Errc::recovering,
                 "this node is still loading the stored keys, from its log or from shard 0; try again"};
}

Error Authenticator::refuse_per_customer(const Caller& caller, std::string_view what) {
    CHECK(caller.is_per_customer);
    note(Failure::role, caller, what);
    return make_error(Errc::forbidden, what, " is not allowed, because this key (", caller.name, ") is per customer");
}

Status Authenticator::check_any_role(const Caller& caller, std::string_view what) {
    return caller.is_per_customer ? check_sends(caller, what) : Status();
}

Status Authenticator::check_role(const Caller& caller, Role needed, std::string_view what) {
    if (caller.is_per_customer && (needed != Role::reader || !caller.streams.has_customers()))
        return refuse_per_customer(caller, what);
    if (caller.role >= needed) return {};
    note(Failure::role, caller, what);
    return make_error(Errc::forbidden, what, " needs the role ", role_name(needed), "; this key (", caller.name,
                      ") is a ", role_name(caller.role));
}

Status Authenticator::check_sends(const Caller& caller, std::string_view what) {
    return caller.role == Role::sender || caller.role == Role::writer ? Status()
                                                                      : check_role(caller, Role::writer, what);
}

Status Authenticator::check_changes(const Caller& caller, std::string_view what) {
    if (!caller.only_reads) return {};
    note(Failure::role, caller, what);
    return make_error(Errc::forbidden, what,
                      " is not for this page, which only reads ([ui] read_only): use weir or the API");
}

Status Authenticator::check_unlimited(const Caller& caller, std::string_view what) {
    if (!caller.streams.is_limited()) return {};
    note(Failure::role, caller, what);
    return make_error(Errc::forbidden, what, " is not allowed", limit_text(caller));
}

Status Authenticator::check_manages_keys(const Caller& caller, std::string_view what) {
    if (caller.manages_keys()) return {};
    note(Failure::role, caller, what);
    return make_error(Errc::forbidden, what, " needs an admin who is not limited to some streams or groups");
}

Status Authenticator::check_stream(const Caller& caller, std::string_view stream, std::string_view what) {
    if (!caller.streams.is_limited() || caller.streams.has(stream)) return {};
    note(Failure::role, caller, what);
    return make_error(Errc::not_found, "there is no stream ", cut_utf8(stream, 300), limit_text(caller));
}

Status Authenticator::check_group(const Caller& caller, std::string_view group, std::string_view what) {
    if (caller.groups.has(group)) return {};
    note(Failure::role, caller, what);
    return make_error(Errc::forbidden, "this key (", caller.name, ") is limited to the groups ",
                      caller.groups.text(", "));
}

const ApiKey* Authenticator::find(std::string_view secret) {
    if (secret.size() > key_bytes_max) return nullptr;
    const os::Digest digest = sha256_.of(secret);
    const ApiKey* found = nullptr;
    // To the end, hit or not: the time must not tell which key it was.
    for (const ApiKey& key : keys_)
        if (os::same_digest(digest, key.sha256)) found = &key;
    return found;
}

void Authenticator::note(Failure reason, const Caller& caller, std::string_view what, std::string_view why) {
    failures_[static_cast<std::size_t>(reason)].add();
    activity_.note_refusal(caller, what, failure_names[static_cast<std::size_t>(reason)]);
    const auto unlogged = key_lines_.take(clock_.monotonic_us());
    if (!unlogged) return;
    obs::log(obs::Level::warning, "auth_failed",
             {{"reason", failure_names[static_cast<std::size_t>(reason)]},
              {"key", caller.name},
              {"for", why.empty() ? std::string(what) : concat(what, ": ", why)},
              {"peer", caller.peer},
              {"not_logged_before", std::to_string(*unlogged)}});
}

void Authenticator::note_protected(const Caller& caller, std::string_view relation) {
    protected_refusals_.add();
    activity_.note_refusal(caller, relation, "protected");
}

void Authenticator::note_sign_on(const Caller& caller, std::string_view user, std::string_view why) {
    constexpr auto reason = static_cast<std::size_t>(Failure::sign_on);
    failures_[reason].add();
    // A stranger can choose parts of `why`, and must not write into the audit trail.
    activity_.note_refusal(caller, "single sign-on", caller.name.empty() ? failure_names[reason] : why);
    const auto unlogged = sign_on_lines_.take(clock_.monotonic_us());
    if (!unlogged) return;
    obs::log(obs::Level::warning, "sign_on_failed",
             {{"user", std::string(user)},
              {"caller", caller.name},
              {"why", std::string(why)},
              {"peer", caller.peer},
              {"not_logged_before", std::to_string(*unlogged)}});
}

std::optional<std::uint64_t> Authenticator::LogPace::take(std::int64_t now_us) {
    std::int64_t paid_us = paid_until_us_.load();
    while (paid_us - now_us <= (burst_ - 1) * log_every_us)
        if (paid_until_us_.compare_exchange_weak(paid_us, std::max(paid_us, now_us) + log_every_us))
            return unlogged_.exchange(0);
    unlogged_.fetch_add(1);
    return std::nullopt;
}

bool is_still_valid(const std::string& name, const std::vector<ApiKey>& before, const std::vector<ApiKey>& now) {
    const auto key = std::ranges::find(now, name, &ApiKey::name);
    const auto old = std::ranges::find(before, name, &ApiKey::name);
    if (key == now.end() || old == before.end()) return now.empty();
    ApiKey same = *old;
    same.limit = key->limit;
    same.scram = key->scram;
    return same == *key;
}

}  // namespace weir::auth

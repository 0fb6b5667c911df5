// Finds the API key that a client presents, and checks its role and scope. How a secret travels is the protocol's
// business. Failures are counted, audited, and logged at most once a second, with the peer and never with the secret.
//
// Owner: each server has its own. change(), identify() and key_named() are for its loop; the checks are for any thread.
#pragma once

#include "auth/api_key.h"
#include "base/clock.h"
#include "base/result.h"
#include "obs/metrics.h"

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::auth {

// Longer secrets are refused unhashed, which bounds the work that an unknown client can cause.
inline constexpr std::size_t key_bytes_max = 1024;

// Why an attempt failed, as the metric labels it.
enum class Failure : std::uint8_t { missing, malformed, wrong_key, role, sign_on };

struct Caller {
    std::string peer;  // address and port of the connection
    std::string name;  // of the key, "" on a server without keys
    Role role = Role::reader;
    sql::StreamScope streams = {};  // also says which customers' rows it reads
    bool only_reads = false;        // a read-only page: it changes nothing, whatever its key may do
    sql::StreamScope groups = {};
    Meter* meter = nullptr;                // of its key; null: it has none
    std::optional<os::Digest> login = {};  // Login::token, if it came with a cookie; other nodes are not told
    std::optional<bool> careful = {};      // as its key, session or request says. Nothing: as the settings say
    // Its key may only read the rows of the customers in `streams`, create tokens for customers and, if it is a
    // writer, do what a sender does. check_role() refuses all else, so a new route or request is closed to it.
    bool is_per_customer = false;

    // Whether its key is per customer, and the request names none.
    bool lacks_customer() const { return is_per_customer && !streams.has_customers(); }
    // The key whose share of streams and schemas this caller uses; "": an admin, who has no such limit.
    std::string owner() const { return role == Role::admin ? std::string() : name; }
    bool manages_keys() const { return role == Role::admin && !streams.is_limited() && !groups.is_limited(); }
};

class Activity;

// `what` names the action in errors and in the log.
class Authenticator {
  public:
    // `metrics`, `clock` and `shared` outlive this object. Without `shared` it has an Activity of its own.
    Authenticator(std::vector<ApiKey> keys, obs::Metrics& metrics, Clock& clock, Activity* shared = nullptr);
    ~Authenticator();

    void change(std::vector<ApiKey> keys);
    Activity& activity() const { return activity_; }
    bool has_keys() const { return !keys_.empty(); }
    const ApiKey* key_named(std::string_view name) const;  // null: there is none. Valid until change()
    // Sets the name, role and scope of `caller`. Without keys everybody is an admin. Takes as long for a wrong secret
    // as for a right one. Errors: unauthorised; recovering (it may be a stored key, and those are not loaded).
    Status identify(std::string_view secret, std::string_view what, Caller& caller);
    void admit(const ApiKey& key, Caller& caller);  // the same, for a login that the protocol has found
    Status check_loaded() const;                    // errors: recovering
    // For failures that only the protocol can see: no secret, or one in the wrong form.
    // `why` is only for the log.
    void note(Failure reason, const Caller& caller, std::string_view what, std::string_view why = {});
    // Counts, audits and logs a failed single sign-on. `caller.name` and `user` are empty unless the provider has
    // confirmed them. Its log lines have a limit of their own, so that other failures do not hide them.
    void note_sign_on(const Caller& caller, std::string_view user, std::string_view why);
    void note_protected(const Caller& caller, std::string_view relation);  // counts and audits a refusal by PROTECTED

    // Errors of these six: forbidden.
    Status check_any_role(const Caller& caller, std::string_view what);  // for what both senders and readers may do
    Status check_role(const Caller& caller, Role needed, std::string_view what);
    Status check_sends(const Caller& caller, std::string_view what);      // a sender, a writer or an admin
    Status check_changes(const Caller& caller, std::string_view what);    // not a read-only page
    Status check_unlimited(const Caller& caller, std::string_view what);  // not limited to some streams
    Status check_manages_keys(const Caller& caller, std::string_view what);
    // Errors: not_found, whether or not the stream exists: a limited key must not learn that.
    Status check_stream(const Caller& caller, std::string_view stream, std::string_view what);
    Status check_group(const Caller& caller, std::string_view group, std::string_view what);  // errors: forbidden

  private:
    // Allows one line of the log a second, after a first `burst` of them.
    class LogPace {
      public:
        explicit LogPace(std::int64_t burst) : burst_(burst) {}
        // Returns how many lines were left out since the last one. nullopt: leave this one out as well.
        std::optional<std::uint64_t> take(std::int64_t now_us);

      private:
        const std::int64_t burst_;
        std::atomic<std::int64_t> paid_until_us_{0};
        std::atomic<std::uint64_t> unlogged_{0};
    };

    const ApiKey* find(std::string_view secret);
    Error refuse_per_customer(const Caller& caller, std::string_view what);

    std::vector<ApiKey> keys_;
    std::vector<Meter*> meters_;  // of `keys_`
    bool awaits_keys_ = false;
    Clock& clock_;
    const std::unique_ptr<Activity> own_activity_;
    Activity& activity_;
    os::Sha256 sha256_;
    std::array<obs::Counter, 5> failures_;  // by Failure
    obs::Counter protected_refusals_;
    LogPace key_lines_{1}, sign_on_lines_{20};
};

// Whether a connection that came in under `before` with the key `name` may stay under `now`. It may not if its key is
// gone, or has another secret, role or scope.
bool is_still_valid(const std::string& name, const std::vector<ApiKey>& before, const std::vector<ApiKey>& now);

}  // namespace weir::auth

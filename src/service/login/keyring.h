// The keys and logins that count on this node: those of its settings, and those in the catalog of shard 0.
//
// The thread weir-keys follows both, and tells the doors. A node of another shard asks shard 0 every second and keeps
// the answer in memory. Whoever changes something then asks every node to look at once, and waits for them.
//
// Thread-safe. The changes block.
#pragma once

#include "auth/activity.h"
#include "catalog/catalog.h"
#include "cluster/shard_calls.h"
#include "login/stored.h"
#include "obs/metrics.h"
#include "os/inbox.h"
#include "os/snapshot.h"

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

namespace weir::login {

inline constexpr std::int64_t login_ms = 12 * 3'600'000;

// All of it outlives the keyring.
struct Parts {
    catalog::Catalog& catalog;
    cluster::Shards* shards;  // null: this node is alone
    auth::Activity& activity;
    obs::Metrics& metrics;
    Clock& clock;
    std::string node;
    std::function<Trusted()> settings;
    std::function<void(const InForce&)> on_change;  // on weir-keys
};

class Keyring {
  public:
    explicit Keyring(Parts parts);  // before the doors are made, which ask Activity::awaits_keys()
    ~Keyring() { stop(); }
    void start(cluster::CallThreads& threads);  // stop those before this is destroyed
    void stop();

    std::shared_ptr<const InForce> now() const { return in_force_.get(); }
    bool has_started() const { return has_started_; }  // the doors have the stored keys, or shard 0 did not answer
    void reload() { (void)wish(true); }                // the settings have changed; on_change has run when it returns

    // Errors of all seven: those of Catalog::put_object(); not_leader, if shard 0 does not answer.
    // Returns the secret. `expires_at_ms` 0: never. Errors: already_exists, conflict, forbidden.
    Result<std::string> add_key(const auth::Caller& by, auth::ApiKey key, std::int64_t expires_at_ms);
    Result<std::string> add_public_key(const auth::Caller& by, auth::PublicKey key, std::int64_t expires_at_ms);
    // The same without asking who may. It gives `key` its digest and verifier.
    Result<std::string> store_key(auth::ApiKey& key, std::int64_t expires_at_ms, const std::string& made_by);
    struct Removed {
        std::vector<std::string> behind;     // the nodes that may not know yet
        std::vector<std::string> keys_made;  // the stored keys that it has added. They stay, since senders may use them
    };
    // Also takes `oidc:` and a subject, and ends that user's logins. Errors: not_found, conflict (it is in the
    // settings).
    Result<Removed> remove_key(const std::string& name);
    // Sets its expiry, and returns the token. The caller's logins with other rights end.
    Result<std::string> log_in(StoredLogin login);
    Status end_logins(const std::string& caller);
    Status log_out(const os::Digest& token);

  private:
    enum class Step : std::uint8_t { fetch, put, drop };  // of a call to shard 0; sent as a number
    struct Wish {
        bool is_reload = false;
        cluster::Shards::Done done;
    };
    bool is_in_first_shard() const { return parts_.shards == nullptr || parts_.shards->own() == cluster::first_shard; }
    Status check_may_add(const auth::Caller& by, std::int64_t expires_at_ms) const;
    Status put_key(const std::string& name, apply::ObjectBody body);
    void run();
    Status load(bool catches_up);
    void publish(bool is_forced);
    void drop_ended_logins();
    Status drop_login(const std::string& name);
    Result<std::size_t> drop_logins_of(const std::string& caller);
    Status wish(bool is_reload);
    Status change(Step step, std::string_view kind, const std::string& name, apply::ObjectBody body = {});
    Result<std::string> answer(std::string_view call);
    std::vector<std::string> spread();

    const Parts parts_;
    os::Snapshot<Stored> stored_{std::make_shared<const Stored>()};
    os::Snapshot<InForce> in_force_{std::make_shared<const InForce>()};
    std::atomic<bool> has_started_{false};
    std::atomic<bool> has_stored_first_key_{false};  // it is off for a moment, until the settings have it
    // Of weir-keys.
    bool is_loaded_ = false, needs_keys_ = false;
    bool has_new_settings_ = true;  // the stored logins have not been compared with them
    std::set<std::string> ended_;   // logins that never count again, and are still stored
    std::shared_ptr<const Stored> published_;
    std::string fetched_digest_;
    os::Inbox<Wish> wishes_{0};  // one for each thread of the cluster that waits
    std::jthread thread_;
};

}  // namespace weir::login

//   to shard 0:   step u8 | fetch: the digest of what the asker has; put and drop: one object (stored.cc)
//   its answer:   of a fetch that differs, the new digest and all objects; otherwise empty
#include "login/keyring.h"

#include "auth/scram.h"
#include "base/reason.h"
#include "definitions/archive_objects.h"
#include "obs/log.h"
#include "os/thread.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <utility>

namespace weir::login {
namespace {

using namespace std::chrono_literals;

constexpr auto first_look_every = 20ms, look_every = 250ms, fetch_every = 1000ms;
constexpr auto catch_up_patience = 1500ms, fetch_patience = 2000ms, spread_patience = 5000ms, change_patience = 35000ms;
constexpr std::size_t digest_digits = 64;
constexpr std::size_t logins_of_caller_max = 50;  // so that one caller cannot use up all
constexpr std::size_t swept_max = 8;              // expired logins that a new one deletes
constexpr std::size_t ended_at_once_max = 32;     // so that weir-keys soon looks at its wishes again
constexpr const char* keys_on_hold =
    "stored keys do not work while shard 0 is on hold after a restore: run `weir archive resume` first";

}  // namespace

Keyring::Keyring(Parts parts) : parts_(std::move(parts)) {
    const Trusted trusted = parts_.settings();
    needs_keys_ = !trusted.keys.empty();
    has_started_ = !needs_keys_;
    in_force_.set(std::make_shared<const InForce>(in_force(trusted, {}, 0)));
    parts_.activity.set_awaits_keys(needs_keys_);
    const auto gauge = [this](const char* name, const char* help, auto member) {
        parts_.metrics.on_scrape(name, help, false, [this, member] {
            return std::vector<obs::Metrics::Sample>{{{}, static_cast<double>((now().get()->*member).size())}};
        });
    };
    gauge("weir_keys", "API keys that this node accepts.", &InForce::keys);
    gauge("weir_logins", "Logins of the web UI that this node accepts.", &InForce::logins);
}

void Keyring::start(cluster::CallThreads& threads) {
    if (is_in_first_shard())
        threads.serve(cluster::ShardCall::keys, [this](std::string_view call) { return answer(call); });
    if (parts_.shards != nullptr) {
        parts_.shards->handle(cluster::ShardCall::keys_changed,
                              [this](const std::string&, const std::string&, const cluster::Shards::Done& reply) {
                                  wishes_.post({false, reply});
                              });
    }
    thread_ = os::start_thread("weir-keys", [this] { run(); });
}

void Keyring::stop() {
    if (!thread_.joinable()) return;
    if (parts_.shards != nullptr) parts_.shards->handle(cluster::ShardCall::keys_changed, nullptr);
    wishes_.close();
    thread_.join();
}

void Keyring::run() {
    for (bool is_last = false; !is_last;) {
        is_last = wishes_.closed();
        std::vector<Wish> wishes;
        wishes_.drain(wishes);
        // A revocation in the settings must not wait for another node.
        if (std::ranges::any_of(wishes, &Wish::is_reload)) publish(true);
        std::erase_if(wishes, [](const Wish& one) {
            if (one.is_reload) one.done(std::string());
            return one.is_reload;
        });
        const bool is_ready = parts_.catalog.home().ready();
        const Status loaded = is_last ? Error{Errc::shutting_down, "this node is shutting down"}
                                      : load(!wishes.empty() || !is_loaded_ || !ended_.empty());
        publish(false);
        if (is_loaded_ || (is_ready && !is_in_first_shard())) has_started_ = true;
        for (const Wish& one : wishes)
            one.done(loaded ? Result<std::string>(std::string()) : loaded.error());
        if (loaded) drop_ended_logins();
        wishes_.wait_for(!has_started_                        ? first_look_every
                         : is_in_first_shard() || !is_loaded_ ? look_every
                                                              : fetch_every);
    }
}

// After an error, what was loaded last stays in force.
Status Keyring::load(bool catches_up) {
    shard::Handle& home = parts_.catalog.home();
    if (is_in_first_shard()) {
        // While the log is replayed, the catalog may have keys that were removed long ago.
        if (!home.ready()) return home.not_ready();
        const Result<bool> is_current =
            catches_up && needs_keys_ && !home.knows_read_index() ? home.catch_up(catch_up_patience) : true;
        Stored stored = stored_in(*parts_.catalog.snapshot()->objects);
        if (stored != *stored_.get()) stored_.set(std::make_shared<const Stored>(std::move(stored)));
        is_loaded_ = true;
        return is_current && is_current.value() ? Status() : Error{Errc::recovering, "this node is catching up"};
    }
    if (!needs_keys_) return {};
    const std::string changed =
        TRY(parts_.shards->ask(cluster::first_shard, cluster::ShardCall::keys,
                               static_cast<char>(Step::fetch) + fetched_digest_, fetch_patience));
    if (changed.size() >= digest_digits) {
        stored_.set(std::make_shared<const Stored>(TRY(decode(std::string_view(changed).substr(digest_digits)))));
        fetched_digest_ = changed.substr(0, digest_digits);
    }
    is_loaded_ = true;
    return {};
}

void Keyring::publish(bool is_forced) {
    const auto stored = stored_.get();
    const std::int64_t now_ms = parts_.clock.wall_ms();
    const bool awaited = parts_.activity.awaits_keys();
    has_new_settings_ = has_new_settings_ || is_forced;
    const bool is_due = is_loaded_ && (awaited || has_new_settings_);
    if (!is_forced && !is_due && stored == published_ && now_ms < now()->until_ms) return;
    const Trusted trusted = parts_.settings();
    needs_keys_ = !trusted.keys.empty();
    Stored living = *stored;
    std::erase_if(living, [this](const apply::NamedObject& one) {
        return one.first.first == login_kind && ended_.contains(one.first.second);
    });
    auto next = std::make_shared<const InForce>(in_force(trusted, living, now_ms));
    // Only now, because a login that appears later may come from a node whose settings are newer than ours.
    if (is_loaded_ && std::exchange(has_new_settings_, false)) {
        for (const auto& [id, object] : living) {
            const auto token = id.first == login_kind ? os::parse_digest(id.second) : std::nullopt;
            if (token && auth::find_login(next->logins, *token) == nullptr) ended_.insert(id.second);
        }
    }
    const auto is_off = [](const Listed& row) { return row.state == KeyState::off; };
    const auto before = now();
    const bool awaits_first_key = has_stored_first_key_ && trusted.keys.empty();
    if (!awaits_first_key &&
        std::ranges::count_if(next->listed, is_off) > std::ranges::count_if(before->listed, is_off)) {
        const Listed& row = *std::ranges::find_if(next->listed, is_off);
        obs::log(obs::Level::warning, "stored_key_off",
                 {{"key", row.key.name}, {"state", row.state_text()}, {"try", "weir key ls"}});
    }
    published_ = stored;
    in_force_.set(next);
    parts_.activity.set_awaits_keys(needs_keys_ && !is_loaded_);
    parts_.on_change(*next);
}

// A login leaves `ended_` only when this node has loaded a catalog without it.
void Keyring::drop_ended_logins() {
    if (ended_.empty()) return;
    std::set<std::string> left;
    const auto stored = stored_.get();
    for (const auto& [id, object] : *stored)
        if (id.first == login_kind && ended_.contains(id.second)) left.insert(id.second);
    ended_ = std::move(left);
    std::size_t dropped = 0;
    for (const std::string& name : ended_)
        if (++dropped > ended_at_once_max || !drop_login(name)) return;
}

Status Keyring::drop_login(const std::string& name) {
    const Status dropped = change(Step::drop, login_kind, name);
    return dropped || dropped.error().code == Errc::not_found ? Status() : dropped;
}

// Returns how many there were.
Result<std::size_t> Keyring::drop_logins_of(const std::string& caller) {
    TRY(wish(false));
    std::size_t count = 0;
    const auto stored = stored_.get();
    for (const auto& [id, object] : *stored) {
        if (id.first != login_kind || StoredLogin::of(object->body).caller != caller) continue;
        TRY(drop_login(id.second));
        ++count;
    }
    return count;
}

Status Keyring::wish(bool is_reload) {
    const auto told = std::make_shared<std::promise<Result<std::string>>>();
    auto result = told->get_future();
    if (!wishes_.post({is_reload, [told](Result<std::string> done) { told->set_value(std::move(done)); }}))
        return Error{Errc::shutting_down, "this node is shutting down"};
    if (result.wait_for(2 * spread_patience) != std::future_status::ready)
        return Error{Errc::recovering, "this node is still loading the stored keys; try again"};
    TRY(result.get());
    return {};
}

Result<std::string> Keyring::answer(std::string_view call) {
    shard::Handle& home = parts_.catalog.home();
    if (call.empty()) return Error{Errc::corrupt, "another node has sent an empty call about keys"};
    const auto step = static_cast<Step>(call[0]);
    call.remove_prefix(1);
    if (step != Step::fetch) {
        const Stored objects = TRY(decode(call));
        for (const auto& [name, object] : objects)
            TRY(change(step, name.first, name.second, object->body));
        return std::string();
    }
    // An old answer could bring a removed key back.
    if (!home.ready() || !TRY(home.catch_up(catch_up_patience)))
        return Error{Errc::not_leader, "shard 0 is catching up"};
    const std::string bytes = encode(stored_in(*parts_.catalog.snapshot()->objects));
    const std::string digest = os::hex_of(os::Sha256().of(bytes));
    return digest == call ? std::string() : digest + bytes;
}

Status Keyring::change(Step step, std::string_view kind, const std::string& name, apply::ObjectBody body) {
    const apply::CatalogKind& its = *apply::find_catalog_kind(kind);
    if (!is_in_first_shard()) {
        body.resize(its.members.size());
        const Stored one{{{its.name, name}, std::make_shared<const apply::CatalogObject>(apply::CatalogObject{body})}};
        const auto done = parts_.shards->ask(cluster::first_shard, cluster::ShardCall::keys,
                                             static_cast<char>(step) + encode(one), change_patience);
        if (done) return {};
        return done.error().code == Errc::not_leader ? cluster::failed_in(cluster::first_shard, done.error())
                                                     : done.error();
    }
    if (step == Step::put && kind == key_kind && apply::is_held(*parts_.catalog.snapshot()->objects))
        return with_reason(Reason::keys_on_hold, {Errc::conflict, keys_on_hold});
    if (step == Step::put && parts_.catalog.home().disk_full())
        return Error{Errc::disk_full, "the disk is full; nothing was made: free space, then send it again"};
    TRY(step == Step::put ? parts_.catalog.put_object(its, name, std::move(body))
                          : parts_.catalog.drop_object(its, name));
    return {};
}

std::vector<std::string> Keyring::spread() {
    std::vector<std::string> behind;
    std::vector<std::pair<std::string, std::future<bool>>> asked;
    const auto states = parts_.shards != nullptr ? parts_.shards->states() : nullptr;
    for (std::size_t i = 0; states && i < states->size(); ++i) {
        for (const cluster::NodeState& node : (*states)[i].cluster.nodes) {
            if (node.name == parts_.node) continue;
            if (node.role == cluster::NodeRole::away) {  // it looks by itself when it is back
                behind.push_back(node.name);
                continue;
            }
            const auto told = std::make_shared<std::promise<bool>>();
            asked.emplace_back(node.name, told->get_future());
            parts_.shards->call(node.name, cluster::ShardCall::keys_changed, {}, spread_patience,
                                [told](const Result<std::string>& done) { told->set_value(done.has_value()); });
        }
    }
    if (!wish(false)) behind.push_back(parts_.node);
    for (auto& [node, knows] : asked)
        if (!knows.get()) behind.push_back(node);
    return behind;
}

Status Keyring::check_may_add(const auth::Caller& by, std::int64_t expires_at_ms) const {
    const Trusted trusted = parts_.settings();
    if (!auth::has_unlimited_admin(trusted.keys))
        return Error{Errc::conflict,
                     "the server stores keys only if its settings have an admin key without `streams` and `groups`; "
                     "make one with `weir key create NAME --role admin`"};
    const auto present = now();
    for (const Listed& own : present->listed) {
        if (own.key.name != by.name || own.origin == "oidc" || own.state != KeyState::active) continue;
        if (own.expires_at_ms != 0 && (expires_at_ms == 0 || expires_at_ms > own.expires_at_ms))
            return make_error(Errc::forbidden, "this key (", by.name, ") expires, so the new key must expire no later");
        if (own.key.limit != auth::RateLimit())
            return make_error(Errc::forbidden, "this key (", by.name, ") has a rate limit, so it cannot add keys");
    }
    return {};
}

Status Keyring::put_key(const std::string& name, apply::ObjectBody body) {
    const Trusted trusted = parts_.settings();
    Error taken{Errc::already_exists, "key " + name + " already exists; remove it, or choose another name"};
    if (std::ranges::count(trusted.keys, name, &auth::ApiKey::name) > 0) return taken;
    if (const Status put = change(Step::put, key_kind, name, std::move(body)); !put)
        return put.error().code == Errc::conflict && put.error().reason != Reason::keys_on_hold ? taken : put.error();
    spread();
    return {};
}

Result<std::string> Keyring::add_key(const auth::Caller& by, auth::ApiKey key, std::int64_t expires_at_ms) {
    TRY(check_may_add(by, expires_at_ms));
    return store_key(key, expires_at_ms, by.name);
}

Result<std::string> Keyring::add_public_key(const auth::Caller& by, auth::PublicKey key, std::int64_t expires_at_ms) {
    TRY(check_may_add(by, expires_at_ms));
    std::string text = concat(auth::public_prefix, os::random_secret());
    key.key.sha256 = os::Sha256().of(text);
    TRY(put_key(key.key.name, public_key_body(key, expires_at_ms, by.name)));
    return text;
}

Result<std::string> Keyring::store_key(auth::ApiKey& key, std::int64_t expires_at_ms, const std::string& made_by) {
    if (parts_.settings().keys.empty()) has_stored_first_key_ = true;
    std::string secret = os::random_secret();
    key.sha256 = os::Sha256().of(secret);
    key.scram = TRY(auth::make_scram_verifier(secret));
    TRY(put_key(key.name, key_body(key, expires_at_ms, made_by)));
    return secret;
}

Result<Keyring::Removed> Keyring::remove_key(const std::string& name) {
    if (!name.empty() && name == parts_.settings().first_key)
        return make_error(Errc::conflict, "key ", name,
                          " is the first key, and the other keys work only while it exists: put an admin key from "
                          "`weir key create` into the settings, run `weir config reload`, and then remove it");
    Removed removed;
    const auto present = now();
    for (const Listed& one : present->listed)
        if (!name.empty() && one.made_by == name && one.key.name != name) removed.keys_made.push_back(one.key.name);
    if (name.starts_with(oidc_prefix)) {
        if (TRY(drop_logins_of(name)) == 0 && removed.keys_made.empty())
            return make_error(Errc::not_found, name, " is not logged in");
    } else if (const Status dropped = change(Step::drop, key_kind, name); !dropped) {
        if (dropped.error().code != Errc::not_found ||
            std::ranges::count(parts_.settings().keys, name, &auth::ApiKey::name) == 0)
            return dropped.error();
        return make_error(Errc::conflict, "key ", name,
                          " is in the settings: remove it there on every node, then run `weir config reload`");
    }
    removed.behind = spread();
    return removed;
}

Result<std::string> Keyring::log_in(StoredLogin login) {
    const std::int64_t now_ms = parts_.clock.wall_ms();
    std::vector<std::string> old;
    std::vector<std::pair<std::int64_t, std::string>> own;
    const auto stored = stored_.get();
    for (const auto& [id, object] : *stored) {
        if (id.first != login_kind) continue;
        const StoredLogin other = StoredLogin::of(object->body);
        const bool has_old_rights = other.caller == login.caller && other.basis != login.basis;
        if (has_old_rights || (other.expires_at_ms <= now_ms && old.size() < swept_max))
            old.push_back(id.second);
        else if (other.caller == login.caller)
            own.emplace_back(other.expires_at_ms, id.second);
    }
    std::ranges::sort(own);
    for (std::size_t i = 0; i + logins_of_caller_max <= own.size(); ++i)
        old.push_back(own[i].second);
    for (const std::string& name : old)
        TRY(drop_login(name));
    std::string token = os::random_secret();
    login.expires_at_ms = now_ms + login_ms;
    TRY(change(Step::put, login_kind, os::hex_of(os::Sha256().of(token)), login.body()));
    spread();
    return token;
}

Status Keyring::end_logins(const std::string& caller) {
    if (TRY(drop_logins_of(caller)) > 0) spread();
    return {};
}

Status Keyring::log_out(const os::Digest& token) {
    TRY(drop_login(os::hex_of(token)));
    spread();
    return {};
}

}  // namespace weir::login

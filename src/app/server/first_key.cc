#include "server/first_key.h"

#include "base/text.h"
#include "login/keyring.h"
#include "obs/log.h"
#include "server/identity.h"
#include "server/root_key.h"
#include "server/text_file.h"

#include <algorithm>
#include <filesystem>
#include <sstream>

namespace weir::server {
namespace {

std::string first_key_path(const std::string& data_dir) {
    return data_dir + "/weir.first-key";
}

std::string token_path(const std::string& data_dir) {
    return data_dir + "/weir.token";
}

Status check_may_offer(const Settings& settings) {
    if (!settings.door.keys.empty())
        return Error{Errc::conflict, "this server already has API keys; an admin adds more with `weir key add`"};
    if (settings.auth_mode == AuthMode::none)
        return Error{Errc::conflict, "auth.mode is none, so this server asks for no key; change that and restart it"};
    if (settings.is_clustered())
        return Error{Errc::conflict,
                     "the first key of a cluster goes into the settings of every node, so that none stays open: run "
                     "`weir key create NAME --role admin`, and then `weir config reload` on each node"};
    return {};
}

}  // namespace

Result<std::optional<auth::ApiKey>> read_first_key(const std::string& data_dir) {
    const std::string path = first_key_path(data_dir);
    std::error_code ignored;  // a server that cannot look into its directory does not start
    if (!std::filesystem::exists(path, ignored)) return std::optional<auth::ApiKey>();
    std::istringstream lines(TRY(read_text_file(path, limits::mib, "the first key")));
    auth::ApiKey key{{}, {}, auth::Role::admin};
    std::string sha256;
    lines >> key.name >> sha256 >> key.scram;
    const auto digest = os::parse_digest(sha256);
    if (!digest || !auth::check_key_name(key.name))
        return make_error(Errc::corrupt, printable(path),
                          " is damaged: put an admin key from `weir key create` into the settings");
    key.sha256 = *digest;
    return std::optional(std::move(key));
}

std::string first_key_name(const Settings& settings) {
    for (const auth::ApiKey& key : settings.door.keys)
        if (key.name != root_key_name && std::ranges::count(settings.auth_keys, key.name, &auth::ApiKey::name) == 0)
            return key.name;
    return {};
}

FirstKeyOffer::FirstKeyOffer(os::Disk& disk, const Settings& settings) : disk_(disk), data_dir_(settings.data_dir) {
    (void)disk_.remove(token_path(data_dir_));  // of an earlier start
    if (!check_may_offer(settings)) return;
    const std::string token = os::random_secret();
    token_ = os::Sha256().of(token);
    const Status written = write_private_file(token_path(data_dir_), token + '\n');
    if (!written) failure_ = written.error().detail;
    is_open_ = written.has_value();
}

Result<std::string> FirstKeyOffer::token_file(const Settings& now) const {
    TRY(check_may_offer(now));
    if (!is_open_)
        return make_error(Errc::conflict, "this server has no token for a first key",
                          failure_.empty() ? "" : " (" + failure_ + ")", "; it writes one when it starts");
    std::error_code failed;
    const std::filesystem::path absolute = std::filesystem::absolute(token_path(data_dir_), failed);
    return failed ? token_path(data_dir_) : absolute.lexically_normal().string();
}

Result<std::string> FirstKeyOffer::redeem(const Settings& now, std::string_view token, const std::string& name,
                                          login::Keyring& keyring, const std::function<Status()>& reload) {
    const std::string file = TRY(token_file(now));
    if (!os::same_digest(os::Sha256().of(token), token_))
        return make_error(Errc::forbidden, "this is not the token in ", file, "; each start writes a new one");
    if (!is_open_.exchange(false)) return Error{Errc::conflict, "another request has just used the token"};
    auth::ApiKey key{name, {}, auth::Role::admin};
    Result<std::string> secret = keyring.store_key(key, 0, "");
    if (secret) {
        const Status installed = install(key, reload);
        if (installed) return secret;
        (void)disk_.remove(stored_keys_file(data_dir_));
        (void)disk_.remove(first_key_path(data_dir_));
        (void)keyring.remove_key(name);
        secret = Error{installed.error().code, "no key was made: " + installed.error().detail};
    }
    is_open_ = true;
    return secret;
}

Status FirstKeyOffer::install(const auth::ApiKey& key, const std::function<Status()>& reload) {
    const std::string lines = concat(key.name, '\n', os::hex_of(key.sha256), '\n', key.scram, '\n');
    TRY(os::replace_file(disk_, first_key_path(data_dir_), lines));
    TRY(os::replace_file(disk_, stored_keys_file(data_dir_), ""));
    return reload();
}

void FirstKeyOffer::follow(const Settings& now) {
    if (now.door.keys.empty()) return;
    (void)disk_.remove(token_path(data_dir_));
    if (!auth::has_unlimited_admin(now.door.keys) || !first_key_name(now).empty()) return;
    // The key can be removed from now on, and the file must not bring it back.
    Status removed = disk_.remove(first_key_path(data_dir_));
    if (removed) removed = disk_.sync_dir(data_dir_);
    if (!removed && removed.error().code != Errc::not_found)
        obs::log(obs::Level::warning, "first_key_not_removed", {{"error", removed.error().detail}});
}

}  // namespace weir::server

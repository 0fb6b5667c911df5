#include "server/current_settings.h"

#include "base/text.h"
#include "connection/connection.h"
#include "server/root_key.h"
#include "server/settings_parts.h"
#include "tls/context.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::server {
namespace {

std::optional<auth::ApiKey> root_key_of(const Settings& settings) {
    const auto key = std::ranges::find(settings.door.keys, root_key_name, &auth::ApiKey::name);
    return key == settings.door.keys.end() || settings.root_key_file.empty() ? std::nullopt : std::optional(*key);
}

std::string certificate_of(const Settings& settings) {
    return settings.door.tls ? settings.door.tls->certificate().sha256 : std::string();
}

// By what they are and not by what is shown, which never is a secret.
bool is_same(const SettingRecord& record, const Settings& a, const Settings& b) {
    if (record.show(a) != record.show(b)) return false;
    if (record.type == SettingType::keys) return a.auth_keys == b.auth_keys;
    if (setting_name(record) == "hooks") return a.door.hooks == b.door.hooks;
    if (record.type == SettingType::connections) return a.connections->all == b.connections->all;
    if (setting_name(record) == "auth.token_secret_file") return a.door.token_secret == b.door.token_secret;
    if (setting_name(record) == "auth.oidc.client_secret_file") return a.door.oidc.secret == b.door.oidc.secret;
    if (setting_name(record) == (b.cluster_secret_file.empty() ? "cluster.secret" : "cluster.secret_file"))
        return a.cluster_secret == b.cluster_secret;
    if (setting_name(record) ==
        (b.cluster_second_secret_file.empty() ? "cluster.second_secret" : "cluster.second_secret_file"))
        return a.cluster_second_secret == b.cluster_second_secret;
    if (setting_name(record) == "tls.cert_file") return certificate_of(a) == certificate_of(b);
    return setting_name(record) != "auth.root_key_file" || root_key_of(a) == root_key_of(b);
}

}  // namespace

Result<http::Reloaded> CurrentSettings::take(const LoadedSettings& read, std::int64_t now_ms) {
    auto next = std::make_shared<LoadedSettings>(*now_.get());
    Settings& now = next->settings;
    if (!now.door.keys.empty() && read.settings.door.keys.empty()) {
        return Error{Errc::invalid_argument,
                     "there is no API key in the settings any more, so anybody could read and drop everything; if you "
                     "want that, restart the server"};
    }
    TRY(check_outbound_allow(read.settings.outbound_allow, now.insecure));  // `insecure` stays until the next start
    TRY(check_proxy_settings(read.settings.door, now.insecure));
    // Switching TLS on or off changes the server's URL, which takes a restart.
    const bool tls_reloads = (now.door.tls == nullptr) == (read.settings.door.tls == nullptr);
    if (tls_reloads && certificate_of(now) != certificate_of(read.settings)) {
        const std::string_view fault = read.settings.door.tls->certificate().fault_at(now_ms);
        if (!fault.empty())
            return make_error(Errc::invalid_argument, "the new certificate in ", printable(read.settings.tls_cert_file),
                              ' ', fault, "; the old one stays in use");
    }
    http::Reloaded out;
    const auto all = setting_records();
    for (std::size_t i = 0; i < all.size(); ++i) {
        EffectiveSetting& effective = next->effective[i];
        // A default may follow from another setting: nobody has changed it.
        const bool is_default = effective.origin == Origin::built_in && read.effective[i].origin == Origin::built_in;
        const bool reloads = all[i].reloads && (tls_reloads || std::string_view(all[i].section) != "tls");
        if (!is_default && !is_same(all[i], now, read.settings))
            (reloads ? out.changed : out.waiting).push_back(setting_name(all[i]));
        if (reloads) effective = read.effective[i];
    }
    const tls::ContextPtr old_tls = now.door.tls;
    now.door = read.settings.door;
    now.door.is_insecure = now.insecure;
    if (tls_reloads) {
        now.tls_cert_file = read.settings.tls_cert_file;
        now.tls_key_file = read.settings.tls_key_file;
    } else {
        now.door.tls = old_tls;
    }
    now.log_level = read.settings.log_level;
    now.audits_reads = read.settings.audits_reads;
    now.auth_mode = read.settings.auth_mode;
    now.auth_keys = read.settings.auth_keys;
    now.all_customers = read.settings.all_customers;
    now.connections = read.settings.connections;
    now.outbound_allow = read.settings.outbound_allow;
    now.alerts = read.settings.alerts;
    now.root_key_file = read.settings.root_key_file;
    now_.set(std::move(next));
    return out;
}

}  // namespace weir::server

#include "server/oidc_settings.h"

#include "login/oidc.h"
#include "server/root_key.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace weir::server {

Status apply_oidc_issuer(const SettingInput& input, Settings& settings) {
    if (!input.text.empty() && (!login::is_safe_url(input.text) || input.text.find('?') != std::string::npos))
        return Error{Errc::invalid_argument, ""};
    settings.door.oidc.issuer = input.text;
    return {};
}

Status apply_oidc_scopes(const SettingInput& input, Settings& settings) {
    settings.door.oidc.scopes = input.items;
    return {};
}

Status apply_oidc_groups(const SettingInput& input, Settings& settings) {
    std::vector<auth::ApiKey> groups;
    for (const std::string& item : input.items) {
        const auto wrong = [&groups](std::string why) {
            Error error{Errc::invalid_argument, std::move(why)};
            error.position = std::ssize(groups);
            return error;
        };
        const std::size_t equals = item.rfind('=');
        if (equals == std::string::npos || equals == 0) return wrong("");
        std::string rights = item.substr(equals + 1);
        const std::size_t colon = rights.find(':');
        const auto role = auth::parse_role(rights.substr(0, colon));
        if (!role || *role == auth::Role::sender) return wrong("; the role is reader, writer or admin");
        std::ranges::replace(rights, ':', ',');
        const auto scope = colon == std::string::npos ? sql::StreamScope() : login::scope_of(rights.substr(colon + 1));
        if (!scope) return wrong("; " + scope.error().detail);
        groups.push_back({item.substr(0, equals), {}, *role, scope.value(), scope.value()});
    }
    settings.door.oidc.groups = std::move(groups);
    return {};
}

std::string show_oidc_groups(const Settings& settings) {
    std::vector<std::string> items;
    for (const auth::ApiKey& group : settings.door.oidc.groups)
        items.push_back(group.name + '=' + auth::role_name(group.role) +
                        (group.streams.is_limited() ? ':' + group.streams.text(":") : ""));
    return list_text(items);
}

Status settle_oidc(Settings& settings) {
    auth::Provider& provider = settings.door.oidc;
    if (provider.issuer.empty() && provider.client_id.empty() && provider.groups.empty()) return {};
    if (provider.issuer.empty() || provider.client_id.empty() || provider.groups.empty())
        return Error{Errc::invalid_argument, "single sign-on needs issuer, client_id and groups"};
    if (!auth::has_unlimited_admin(settings.door.keys))
        return Error{
            Errc::invalid_argument,
            "single sign-on needs an admin key without `streams` and `groups` in auth.keys or auth.root_key_file, "
            "and auth.mode must not be none"};
    if (!provider.secret_file.empty()) provider.secret = TRY(read_key_file(provider.secret_file));
    return {};
}

}  // namespace weir::server

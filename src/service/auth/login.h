// Logins of the page, and the provider that single sign-on trusts.
#pragma once

#include "auth/api_key.h"

#include <algorithm>
#include <string>
#include <vector>

namespace weir::auth {

struct Login {
    os::Digest token{};  // the SHA-256 of the cookie's value
    ApiKey key;          // its name and rights
    std::string user;    // as the provider calls them; "" for a login with a key
    bool operator==(const Login&) const = default;
};

// `logins` are sorted by token. The time that this takes tells something about digests, but not about tokens.
inline const Login* find_login(const std::vector<Login>& logins, const os::Digest& token) {
    const auto at = std::ranges::lower_bound(logins, token, {}, &Login::token);
    return at != logins.end() && at->token == token ? &*at : nullptr;
}

// [auth.oidc]
struct Provider {
    std::string issuer;  // "": single sign-on is off
    std::string client_id, secret_file, secret, ca_file, groups_claim;
    std::vector<std::string> scopes;
    std::vector<ApiKey> groups;  // each has a group's name and its rights; the first that a user is in decides
};

}  // namespace weir::auth

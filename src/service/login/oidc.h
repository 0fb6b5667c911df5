// Single sign-on: the authorization code flow of OpenID Connect Core 1.0, with PKCE (RFC 7636).
//
// The browser keeps the one secret of an attempt, from which state, nonce and verifier follow, so any node can finish
// it. The provider's endpoints and keys are fetched for every attempt, so a new key counts at once. These block.
#pragma once

#include "auth/login.h"
#include "base/result.h"
#include "login/stored.h"
#include "os/digest.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::login {

struct Attempt {
    std::string secret, redirect_uri;

    std::string state() const { return derived("state "); }
    std::string nonce() const { return derived("nonce "); }
    std::string verifier() const { return derived("verifier "); }
    std::string derived(const char* purpose) const { return os::hex_of(os::Sha256().of(purpose + secret)); }
};

// Where the browser goes to sign in. Errors: io (the provider does not answer, or not as the standard says).
Result<std::string> authorization_url(const auth::Provider& provider, const Attempt& attempt);

struct SignedIn {
    StoredLogin login;
    auth::ApiKey group;
};
// Errors: also unauthorised (the code or the token is wrong), forbidden (the user is in none of the groups).
Result<SignedIn> redeem(const auth::Provider& provider, const Attempt& attempt, std::string_view code,
                        std::int64_t now_ms);

// Whether secrets may be sent there: https, or http to this machine.
bool is_safe_url(std::string_view url);

}  // namespace weir::login

// Single sign-on: the authorization code flow of OpenID Connect Core 1.0, with PKCE (RFC 7636).
//
// The browser keeps the one secret of an attempt, from which state, nonce and verifier follow, so any node can finish
// it. The provider's endpoints and keys are fetched for every attempt, so a new key counts at once. These block.
// They use HTTPS_PROXY, unless the provider is on this machine.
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
    std::string redirect_path() const;  // "": redirect_uri is not a valid URL
    std::string derived(const char* purpose) const { return os::hex_of(os::Sha256().of(purpose + secret)); }
};

// Where the browser goes to sign in. `asks_again`: the provider must not reuse the session that the browser has there.
// Errors: io (the provider does not answer, or not as the standard says).
Result<std::string> authorization_url(const auth::Provider& provider, const Attempt& attempt, bool asks_again);
// Where the browser goes to end its session at the provider; "": the provider has no such page. `id_token` is
// that of the login, or "" if it is not known. Errors: io.
Result<std::string> logout_url(const auth::Provider& provider, std::string_view id_token);

// A user whom the provider has confirmed.
struct SignedIn {
    std::string caller, user;
    Result<auth::ApiKey> group;  // errors: forbidden, which says why the user gets no role
    std::string id_token;
};
// Errors: also unauthorised (the code or the token is wrong).
Result<SignedIn> redeem(const auth::Provider& provider, const Attempt& attempt, std::string_view code,
                        std::int64_t now_ms);

// The error for an OAuth error response (RFC 6749, 4.1.2.1 and 5.2). Its code is unauthorised.
Error provider_refusal(std::string_view error, std::string_view description);

// Whether secrets may be sent there: https, or http to this machine.
bool is_safe_url(std::string_view url);

}  // namespace weir::login

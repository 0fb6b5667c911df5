// Tokens for one customer. A token carries what it grants, so the server stores nothing for it:
//
//   "weirtoken." base64url(grant | HMAC-SHA-256(secret, SHA-256 of the key that made it | grant))
//
// The key's digest is signed but not carried. So a token ends when its key is removed or gets another secret.
// Pure functions; any thread.
#pragma once

#include "auth/api_key.h"
#include "base/result.h"
#include "os/digest.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::auth {

inline constexpr std::string_view token_prefix = "weirtoken.";
inline constexpr std::size_t token_bytes_max = 8'000;  // proxies usually allow 8 KiB for a header

struct Grant {
    struct Target {
        bool is_dashboard = false;  // otherwise a saved query
        std::string name;
        os::Digest digest{};  // of its SQL when the token was made
    };
    struct Fixed {
        std::string name, value;
        // `value` is a JSON array. A token does not carry this, because its digests cover the types.
        bool is_list = false;
    };

    std::string key;  // its name
    std::int64_t expires_at_ms = 0;
    std::uint32_t requests_per_second = 0;
    std::vector<Target> targets = {};
    std::vector<Fixed> fixed = {};  // by name
    std::vector<std::string> origins = {};
    std::vector<std::string> customers = {};  // as in a sql::StreamScope
    std::vector<std::string> tails = {};      // the relations that it may follow; only with customers

    const Target* target(bool is_dashboard, std::string_view name) const;  // null: it does not open that
    const std::string* fixed_value(std::string_view name) const;           // null: the holder may choose it
    bool follows(std::string_view relation) const;
    // Returns a name that all tokens of one key share if they have the same customers, fixed values and rate. No API
    // key can have such a name.
    std::string customer() const;

    std::string encode() const;
    static Result<Grant> decode(std::string_view bytes);  // errors: unauthorised
};

// `key` is the one that `grant` names. Errors: too_large.
Result<std::string> sign_token(const Grant& grant, const ApiKey& key, std::string_view secret);

// `key_named` returns null if there is no such key. An empty `secret` accepts no token. Errors: unauthorised.
Result<Grant> verify_token(std::string_view token, const std::function<const ApiKey*(std::string_view)>& key_named,
                           std::string_view secret, std::int64_t now_ms);

}  // namespace weir::auth

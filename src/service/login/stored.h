// Keys and logins as catalog objects (definitions/kinds/key.cc), and which of them count. Pure functions.
//
// A login stores no rights, only a digest of where they come from: a key with its secret, or a provider's group, each
// with its role and scope. It counts while a key or group with that digest exists, so its rights can never grow.
// The keyring drops a login that has stopped counting, so it stays ended if those rights come back.
#pragma once

#include "auth/login.h"
#include "auth/public_key.h"
#include "base/concat.h"
#include "base/enum_names.h"
#include "definitions/catalog_kind.h"

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::login {

inline constexpr std::string_view key_kind = "key", login_kind = "login";
inline constexpr std::string_view oidc_prefix = "oidc:";  // of a caller's name; no key's name has a colon

using Stored = std::vector<apply::NamedObject>;  // all keys, then all logins, each by name

// What the settings say.
struct Trusted {
    std::vector<auth::ApiKey> keys;
    auth::Provider provider;
    std::string first_key = {};  // the one of `keys` that is also stored (server/first_key.h); "": none
    std::vector<std::string> all_customers = {};  // the setting, for stored keys
};

enum class KeyState : std::uint8_t { active, expired, off };
constexpr auto enum_names(KeyState /*unused*/) {
    return std::array{"active", "expired", "off"};
}

// A row of sys.keys: a key, or a user of single sign-on who is logged in.
struct Listed {
    auth::ApiKey key;
    std::string origin;  // settings, first, catalog or oidc
    KeyState state = KeyState::active;
    std::string user = {};
    std::int64_t created_at_ms = 0, expires_at_ms = 0;  // 0: none
    std::int64_t logins = 0;
    std::string made_by = {};  // the caller who added a stored key; "": not known
    std::string why_off = {};
    std::optional<auth::PublicKey> as_public = {};

    std::string state_text() const { return concat(enum_name(state), why_off.empty() ? "" : ": ", why_off); }
};

struct InForce {
    std::vector<auth::ApiKey> keys;
    std::vector<auth::Login> logins;  // by token
    std::vector<Listed> listed;
    std::int64_t until_ms = INT64_MAX;  // the next expiry
    std::vector<auth::PublicKey> public_keys = {};
};
InForce in_force(const Trusted& trusted, const Stored& stored, std::int64_t now_ms);

// It leaves out the keys of a shard that is on hold, because some of them may have been removed since.
Stored stored_in(const apply::ObjectMap& objects);
std::string encode(const Stored& stored);
Result<Stored> decode(std::string_view bytes);  // errors: corrupt

apply::ObjectBody key_body(const auth::ApiKey& key, std::int64_t expires_at_ms, std::string_view made_by = {});
apply::ObjectBody public_key_body(const auth::PublicKey& key, std::int64_t expires_at_ms, std::string_view made_by);
std::vector<std::string> comma_list(std::string_view text);
// Errors: invalid_argument. `text`: patterns with commas between them.
Result<sql::StreamScope> scope_of(std::string_view text);

struct StoredLogin {
    std::string basis, caller, user;
    std::int64_t expires_at_ms = 0;

    static StoredLogin of(const apply::ObjectBody& body);
    apply::ObjectBody body() const { return {basis, caller, user, std::to_string(expires_at_ms)}; }
};
std::string basis_of(const auth::ApiKey& key);
std::string basis_of(const auth::Provider& provider, const auth::ApiKey& group);

}  // namespace weir::login

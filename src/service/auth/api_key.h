// API keys and their roles. Only the SHA-256 of a key is stored, so neither the configuration nor the server's memory
// reveals a key.
#pragma once

#include "auth/meter.h"
#include "os/digest.h"
#include "sql/stream_scope.h"

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::auth {

// Each may do what the ones before it may, except that a reader may not send.
enum class Role : std::uint8_t {
    sender,  // sends events, and nothing else
    reader,  // SELECT and SHOW, streams, events, metrics
    writer,  // sends events, saves queries
    admin,   // makes, changes and drops; queries without a limit on rows and time
};
inline constexpr std::array roles{Role::sender, Role::reader, Role::writer, Role::admin};
const char* role_name(Role role);
std::optional<Role> parse_role(std::string_view text);

struct ApiKey {
    std::string name;  // for people and logs; not secret
    os::Digest sha256{};
    Role role = Role::reader;
    sql::StreamScope streams = {};
    sql::StreamScope groups = {};  // the consumer groups that it may use
    RateLimit limit = {};
    std::string scram = {};            // its verifier (scram.h); "": it cannot log in with SCRAM
    bool is_strict = false;            // its PostgreSQL sessions begin with weir.strict on
    bool is_careful = false;           // every doubt is an error for it (statement/doubts.h)
    bool reads_all_customers = false;  // without naming one, which an admin always may
    bool is_per_customer = false;      // see Caller::is_per_customer. Only a reader or a writer
    bool operator==(const ApiKey&) const = default;
};

// Of a key that `weir key` makes. Errors: invalid_argument.
Status check_key_name(std::string_view name);
// The setting auth.all_customers has the names of keys, and "oidc:" with the name of a group of single sign-on.
// `prefix` is what stands before this key's name there.
void grant_all_customers(const std::vector<std::string>& listed, ApiKey& key, std::string_view prefix = {});
// The settings need one before the catalog or a provider may let anybody in.
bool has_unlimited_admin(const std::vector<ApiKey>& keys);

}  // namespace weir::auth

// API keys and logins. They have no `plural`, because only admins may see them; login/keyring.cc reads and writes them.
#include "base/limits.h"
#include "definitions/kinds/kinds.h"

namespace weir::apply {

CatalogKinds key_kinds() {
    return {{.name = "key",
             .noun = "stored key",
             .nouns = "stored keys",
             .members = {{.name = "sha256", .bytes_max = 64, .is_required = true},
                         {.name = "role", .bytes_max = 16, .is_required = true},
                         {.name = "streams", .bytes_max = 16 * limits::kib},
                         {.name = "groups", .bytes_max = 16 * limits::kib},
                         {.name = "events_per_second", .bytes_max = 20},
                         {.name = "bytes_per_second", .bytes_max = 20},
                         {.name = "expires_at", .bytes_max = 20},
                         // A JSON object, because a kind has at most eight members.
                         {.name = "details", .bytes_max = 2 * limits::kib, .is_json = true, .is_appended = true}},
             .count_max = 1'000,
             .bytes_max = limits::mib,
             .may_follow = [](const ObjectBody* present, const ObjectBody&) { return present == nullptr; }},
            // Its name is the digest of its token.
            {.name = "login",
             .noun = "login",
             .nouns = "logins",
             .members = {{.name = "basis", .bytes_max = 64, .is_required = true},
                         {.name = "caller", .bytes_max = 260, .is_required = true},
                         {.name = "user", .bytes_max = 256},
                         {.name = "expires_at", .bytes_max = 20, .is_required = true}},
             .count_max = 5'000,
             .bytes_max = 4 * limits::mib}};
}

}  // namespace weir::apply

// How a name gets one owner among several shards. Shard 0 owns what its catalog has. Any other shard first claims the
// name in shard 0's log, where apply refuses a name that is taken, and then creates it in its own:
//
//   CREATE   shard 0: claim(name, shard, epoch)   -->   the shard: the catalog's entry, with that epoch
//   DROP     the shard: drop, then a higher epoch -->   shard 0: release(name, shard, the higher epoch)
//
// A shard's epoch only grows. It refuses an entry of an earlier epoch, and shard 0 releases only a claim of an earlier
// epoch. So a name that a shard lacks at some epoch can be released with that epoch, by any node and at any later time:
// a CREATE that is still on its way either is refused, or has renewed the claim.
//
// Claims, epochs and the records of shards are catalog objects (catalog_kind.h).
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "definitions/definitions.h"
#include "log/objects.h"

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

constexpr const char* claim_kind_name = "claim";
constexpr const char* epoch_kind_name = "claim_epoch";
constexpr const char* shard_kind_name = "shard";  // named by its number: revision, phase, cluster id, nodes

// The phases of a shard. Only one without claims can be removed; one that is lost takes its claims with it.
constexpr const char *shard_forming = "forming", *shard_ready = "ready", *shard_removed = "removed",
                     *shard_lost = "lost";
// Below any shard's epoch: for an entry that may replace what has the name, and never creates it.
constexpr std::uint64_t unclaimed_epoch = 1;

enum class NameType : std::uint8_t { stream, table, view, object };  // stored and sent

struct Claim {
    std::string kind;  // of a catalog object; "": a stream, table or view
    std::string name;
    NameType type = NameType::stream;
    ShardId shard = {};
    std::uint64_t epoch = 0;

    std::string key() const;  // the same for names that cannot both exist
    // For shard 0's log. Errors of take(): already_exists, conflict (the shard is not ready), too_large.
    log::ObjectPut take() const;
    log::ObjectPut release() const;
};

Claim decode_claim(std::string_view key, const ObjectBody& body);
const ObjectBody* body_in(const ObjectMap& objects, const std::string& kind, const std::string& name);  // null: none

// Of shard 0.
std::vector<Claim> claims_in(const ObjectMap& objects);
// What this shard has or is creating, and so has to have claimed.
std::vector<Claim> names_in(const Definitions& definitions, ShardId shard);

std::uint64_t epoch_in(const ObjectMap& objects);
log::ObjectPut raise_epoch(std::uint64_t to);  // a lower one changes nothing

// already_exists, for a name that `claim` holds.
Error claimed_by(const Claim& claim);
Status check_unclaimed(const ObjectMap& objects, const Claim& wanted);  // errors: that one
// The tables that come with a name, and so take the name with their suffix (sql::companion_suffix()).
struct Companions {
    bool exists = false;  // false: nothing has the name
    bool has_dead_letters = false, has_late_rows = false;
};
// `is_flow`: of a stream or table. A claim does not say that.
constexpr Companions companions_of(NameType type, bool is_flow = false) {
    return {true, type != NameType::view, type == NameType::view || is_flow};
}
Companions claimed_companions(const ObjectMap& objects, const std::string& name);
using FindCompanions = std::function<Companions(const std::string& name)>;
Companions companions_in(const Definitions& definitions, const std::string& name);  // also of shard 0's claims
// Errors: invalid_argument, if the new name is that of a companion, or one of its companions' names is taken.
Status check_companions(const std::string& name, Companions wanted, const FindCompanions& find);

// conflict, for a shard that cannot be removed because of `held`.
Error not_empty(const std::vector<Claim>& held);

}  // namespace weir::apply

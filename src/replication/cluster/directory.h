// The directory: which shards a cluster has, and which of them owns each name. Shard 0's log decides it
// (definitions/claims.h). Other nodes keep a copy, also on disk, so theirs may be old: the owner checks every request.
//
// Bytes (base/wire.h): shards | count u32, {kind | name | type u8 | shard u16 | epoch u64} | crc32c u32 of all before
//   shards: count u32, {id u16 | phase u8 | revision u64 | cluster id | nodes}
#pragma once

#include "base/ids.h"
#include "base/name_map.h"
#include "base/result.h"
#include "cluster/members.h"
#include "definitions/claims.h"
#include "log/objects.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cluster {

constexpr std::size_t shards_max = 16;

struct ShardRecord {
    enum class Phase : std::uint8_t {
        forming,  // `weir shard add` has named its nodes; it takes no new names yet
        ready,
        removed,  // its number is not used again
    };
    ShardId id;
    Phase phase = Phase::forming;
    std::uint64_t revision = 0;   // counts the changes of this record
    std::string cluster_id = {};  // of its nodes' hellos; it changes when the shard is restored
    Members nodes = {};           // where to find it

    log::ObjectPut next_revision() const;  // for shard 0; apply refuses it if the record has changed since
    bool operator==(const ShardRecord&) const = default;
};
using ShardRecords = std::vector<ShardRecord>;  // by id

ShardRecords shards_in(const apply::ObjectMap& objects);  // of shard 0's catalog, which has no record of itself
void put_shard(ShardRecords& shards, ShardRecord record);
std::string encode_shards(const ShardRecords& shards);
Result<ShardRecords> decode_shards(std::string_view bytes);             // errors: corrupt
const ShardRecord* find_shard(const ShardRecords& shards, ShardId id);  // null: there never was one

// What CREATE says about the shard of a new stream or table.
struct Wish {
    std::int32_t shard = -1;  // SHARD n; -1: not said
    std::string beside = {};  // SHARD OF name, or the stream that it reads; "": not said
};

struct Directory {
    struct Owner {
        ShardId shard;
        apply::NameType type = apply::NameType::stream;
        std::uint64_t epoch = 0;  // of its claim; shard 0 needs none
    };
    ShardRecords shards = {};
    NameMap<Owner> names = {};                        // streams, tables and views
    std::map<apply::ObjectName, Owner> objects = {};  // of kinds that have CatalogKind::is_claimed

    // Of two claims to one name, the first counts.
    static Directory of(ShardRecords records, std::vector<apply::Claim> claims);

    // Null: nobody has the name, in any case of its letters. A name is listed from just before its CREATE until just
    // after its DROP, so the owner may answer not_found.
    const Owner* owner(std::string_view name) const;
    const Owner* owner(std::string_view kind, std::string_view name) const;
    std::vector<apply::Claim> claims() const;

    // The shard for a CREATE, or for the first event of an undeclared stream: the owner if the name has one, else as
    // wished, else shard 0, or with `spreads` the one of `usable` that has the fewest streams.
    // Errors: not_found (no such shard or stream), conflict (the wishes contradict), recovering (the shard is forming).
    Result<ShardId> place(std::string_view name, const Wish& wish, bool spreads,
                          const std::vector<ShardId>& usable) const;

    std::string encode() const;
    static Result<Directory> decode(std::string_view bytes);  // errors: corrupt
};

}  // namespace weir::cluster

// Consumer groups across shards. Shard 0 has what they have committed, and each stream's shard knows its name and ends.
// These block, and need Context::disk. Errors: corrupt, io; not_leader, naming a shard that does not answer.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "query/groups.h"
#include "sql/stream_scope.h"
#include "statement/context.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::statement {

// As query::read_commits(), and as query::read_positions() with lag_ms. Only for a cluster of several shards.
Result<std::vector<query::GroupPosition>> group_commits(const Context& context, std::optional<std::string_view> group);
Result<std::vector<query::GroupPosition>> group_positions(const Context& context, std::optional<std::string_view> group,
                                                          const sql::StreamScope& scope);

struct WantedOffset {
    std::int64_t offset = -1;             // -1: the end
    std::optional<std::int64_t> time_ms;  // instead: the first record since then
};
struct StreamOffsets {
    struct Partition {
        std::int64_t offset = 0, end_offset = 0;
    };
    ObjectId stream;
    std::vector<Partition> partitions = {};
};
// The stored offset that is nearest to `wanted`, in each partition of a stream of any shard. Errors: also not_found.
Result<StreamOffsets> find_offsets(const Context& context, std::string_view stream, const sql::StreamScope& scope,
                                   const WantedOffset& wanted);

// Moves back those of `commits` that are of `shard` and went beyond its backup: see query::offset_after_restores().
// Blocks. Errors: not_leader (the shard is down), corrupt, io.
Status follow_restores(cluster::Shards& shards, ShardId shard, std::vector<query::GroupPosition>& commits);

Result<std::string> answer_groups(const Context& context, std::string_view bytes);

}  // namespace weir::statement

// Read-your-writes: how a read waits until this node shows what was acknowledged before it. The waits block, so they
// are not for an event loop.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "base/warning.h"
#include "catalog/health.h"
#include "shard/handle.h"
#include "statement/context.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::statement {

// How long a read without min_index waits for what was committed when it came: a client that writes and then reads sees
// its write, and a shard that lags does not hold readers up for longer.
inline constexpr std::int64_t own_writes_wait_ms = 1000;

// The same on a node of a cluster, where an election may come first.
inline constexpr std::int64_t leader_wait_ms = 3000;

struct ShardIndex {
    ShardId shard;
    LogIndex index;
    bool operator==(const ShardIndex&) const = default;
};
std::string index_text(ShardId shard, LogIndex index);  // "0:17"

struct Freshness {
    bool is_behind = false;  // the read may lack events that were acknowledged before it
    // Set if no majority could tell what is committed: for how long this node may have missed writes.
    std::optional<std::int64_t> stale_ms = std::nullopt;
    std::vector<std::string> missing = {};    // why shards are left out, where a read may do without them
    std::vector<catalog::Fault> faults = {};  // of what a query reads, the worst first; not for the caller to see
    Warnings warnings = {};                   // about those. The query's summary begins with them
    // Whether this node has caught up. It says nothing about `faults`.
    bool is_current() const { return !is_behind && !stale_ms; }
};

// Errors: Handle::not_ready().
Status check_ready(const Context& context);

// For whatever creates something: apply waits for disk space, so the change would be committed, time out, and take
// effect at some later time. Errors: disk_full.
Status check_disk_space(const Context& context);

// True once `shard` shows `index`; false: `timeout_ms` has passed or the server is stopping.
bool wait_visible(const Context& context, shard::Handle& shard, LogIndex index, std::int64_t timeout_ms);

// On a node of a cluster: waits until it shows what any node has acknowledged.
Freshness catch_up_with_leader(const Context& context);

}  // namespace weir::statement

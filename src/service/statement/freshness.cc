#include "statement/freshness.h"

#include <algorithm>
#include <chrono>

namespace weir::statement {

std::string index_text(ShardId shard, LogIndex index) {
    return concat(shard.value, ':', index.value);
}

Status check_ready(const Context& context) {
    shard::Handle& shard = context.catalog.home();
    shard.expect_reads();
    return shard.ready() ? Status() : shard.not_ready();
}

Status check_disk_space(const Context& context) {
    if (!context.catalog.home().disk_full()) return {};
    return Error{Errc::disk_full, "the disk is full; nothing was made: free space, then send it again"};
}

bool wait_visible(const Context& context, shard::Handle& shard, LogIndex index, std::int64_t timeout_ms) {
    // In slices, so that a stopping server waits for none of them to its end.
    constexpr std::int64_t slice_ms = 100;
    while (true) {
        if (shard.visible() >= index) return true;
        if (timeout_ms <= 0 || context.stopping.load()) return false;
        const std::int64_t slice = std::min(slice_ms, timeout_ms);
        if (shard.wait_visible(index, std::chrono::milliseconds(slice))) return true;
        timeout_ms -= slice;
    }
}

Freshness catch_up_with_leader(const Context& context) {
    shard::Handle& shard = context.catalog.home();
    if (shard.knows_read_index() || !shard.ready()) return {};
    const Result<bool> has_all = shard.catch_up(std::chrono::milliseconds(leader_wait_ms));
    if (!has_all) return {.stale_ms = shard.stale_ms()};
    return {.is_behind = !has_all.value()};
}

}  // namespace weir::statement

#include "durable/parts.h"

#include "base/reason.h"
#include "store/database.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

Status advised(const Status& status, const char* what_to_do) {
    if (status) return status;
    return with_reason(Reason::has_advice,
                       make_error(status.error().code, status.error().detail, ". To fix it: ", what_to_do));
}

}  // namespace

bool is_restored_at(os::Disk& disk, const std::string& shard_dir, LogIndex checkpoint) {
    const auto text = os::read_file(disk, concat(shard_dir, '/', restored_file), limits::kib);
    return text && text.value() == std::to_string(checkpoint.value);
}

Status check_parts_agree(const Parts& parts) {
    if (parts.rows < parts.checkpoint) {
        return make_error(Errc::corrupt, parts.dir, "/view.db is at index ", parts.rows.value,
                          ", behind the checkpoint at ", parts.checkpoint.value,
                          ": the file was lost or replaced by an older copy");
    }
    if (parts.log_checkpoint > parts.checkpoint) {
        return make_error(Errc::corrupt, parts.dir, "/state is at index ", parts.checkpoint.value,
                          ", behind the write-ahead log's checkpoint at ", parts.log_checkpoint.value,
                          ": the folder was lost or replaced by an older copy");
    }
    const LogIndex applied = std::max(parts.rows, parts.checkpoint);
    if (applied > parts.log_end) {
        return make_error(Errc::corrupt, parts.wal_dir, " ends at index ", parts.log_end.value, ", before index ",
                          applied.value,
                          ", which is already applied: the write-ahead log was lost or replaced by an older copy");
    }
    return {};
}

Status check_engine(const Parts& parts) {
    const std::string now = store::Database::engine_version();
    if (parts.engine == now || parts.is_restored || !parts.has_views || parts.log_end <= parts.checkpoint) return {};
    return make_error(Errc::unsupported, parts.dir, " was left by a server with SQLite ", parts.engine,
                      " that did not shut down cleanly; this one has SQLite ", now, ", and ",
                      parts.log_end.value - parts.checkpoint.value,
                      " log entries after the checkpoint would be evaluated again, possibly with different results");
}

Status may_start(const Parts& parts) {
    TRY(advised(check_parts_agree(parts), lost_part_advice));
    return advised(check_engine(parts), other_engine_advice);
}

}  // namespace weir::apply

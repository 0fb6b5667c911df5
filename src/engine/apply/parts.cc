#include "apply/parts.h"

#include "store/database.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

std::string text(LogIndex index) {
    return std::to_string(index.value);
}

Status advised(Status status, const char* what_to_do) {
    if (status) return status;
    Error error = std::move(status).error();
    error.detail += std::string(". To fix it: ") + what_to_do;
    return error;
}

}  // namespace

Status check_parts_agree(const Parts& parts) {
    if (parts.rows < parts.checkpoint) {
        return Error{Errc::corrupt, parts.dir + "/view.db is at index " + text(parts.rows) +
                                        ", behind the checkpoint at " + text(parts.checkpoint) +
                                        ": the file was lost or replaced by an older copy"};
    }
    if (parts.log_checkpoint > parts.checkpoint) {
        return Error{Errc::corrupt, parts.dir + "/state is at index " + text(parts.checkpoint) +
                                        ", behind the write-ahead log's checkpoint at " + text(parts.log_checkpoint) +
                                        ": the folder was lost or replaced by an older copy"};
    }
    const LogIndex applied = std::max(parts.rows, parts.checkpoint);
    if (applied > parts.log_end) {
        return Error{Errc::corrupt,
                     parts.wal_dir + " ends at index " + text(parts.log_end) + ", before index " + text(applied) +
                         ", which is already applied: the write-ahead log was lost or replaced by an older copy"};
    }
    return {};
}

Status check_engine(const Parts& parts) {
    const std::string now = store::Database::engine_version();
    if (parts.engine == now || !parts.has_views || parts.log_end <= parts.checkpoint) return {};
    return Error{Errc::unsupported,
                 parts.dir + " was left by a server with SQLite " + parts.engine +
                     " that did not shut down cleanly; this one has SQLite " + now + ", and " +
                     std::to_string(parts.log_end.value - parts.checkpoint.value) +
                     " log entries after the checkpoint would be evaluated again, possibly with different results"};
}

Status may_start(const Parts& parts) {
    TRY(advised(check_parts_agree(parts), lost_part_advice));
    return advised(check_engine(parts), other_engine_advice);
}

}  // namespace weir::apply

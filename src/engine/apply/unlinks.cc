#include "apply/unlinks.h"

#include "log/segment_file.h"
#include "obs/log.h"

#include <algorithm>

namespace weir::apply {

void Unlinks::hurry(LogIndex through, std::int64_t due_us) {
    for (File& file : files_)
        if (file.after <= through) file.due_us = std::min(file.due_us, due_us);
}

void Unlinks::run_due(os::Disk& disk, std::int64_t now_us, LogIndex checkpointed) {
    for (; !files_.empty(); files_.pop_front()) {
        const File& next = files_.front();
        if (next.due_us > now_us || next.after > checkpointed || !next.use.expired()) return;
        // A file that is left over is removed at the next start: it is in no checkpoint.
        const Status gone = next.tree ? disk.remove_tree(next.path) : log::remove_log_file(disk, next.path);
        if (!gone && gone.error().code != Errc::not_found)
            obs::log(obs::Level::warning, "unlink_failed", {{"path", next.path}, {"error", gone.error().detail}});
    }
}

}  // namespace weir::apply

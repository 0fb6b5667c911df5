// One piece of work beside the archive's log, on a thread and in a process of its own: a base, an expiry, or a check.
#pragma once

#include "archive/objects.h"
#include "connect/archiver.h"
#include "connect/detail/archive_process.h"
#include "os/bell.h"

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <thread>

namespace weir::connect {

class ArchiveTask {
  public:
    using Work = std::function<Status(ArchiveProcess&)>;
    // Starts the work. It is cancelled when this object ends, and rings `done`, which outlives this object.
    ArchiveTask(ArchiveProcess::Options options, Work work, os::Bell& done);
    ~ArchiveTask() { is_cancelled_ = true; }

    // Returns null while the work goes on.
    const Status* outcome() const { return has_ended_ ? &outcome_ : nullptr; }

  private:
    std::atomic<bool> is_cancelled_{false}, has_ended_{false};
    Status outcome_;
    std::jthread thread_;
};

// Has the shard make a copy of all that is committed, and uploads it with one piece in memory at a time. `head` has the
// members that the copy does not tell. Errors: those of shard::CopyServer::answer() and of the process.
Status upload_base(const ArchiveParts& parts, archive::BaseHead head, ArchiveProcess& process);

}  // namespace weir::connect

// Checks on a follower, once a minute, that the archive's folder has what the leader has uploaded. If each node has a
// folder of its own, each has only a part of the log, and a node's part is lost with that node.
//
// A process reads the folder, because a network folder can hang. Owner: the thread weir-archive.
#pragma once

#include "connect/archiver.h"
#include "connect/detail/archive_task.h"
#include "obs/metrics.h"
#include "os/bell.h"

#include <cstdint>
#include <memory>
#include <string>

namespace weir::connect {

class ArchiveFolderCheck {
  public:
    // All outlive it.
    ArchiveFolderCheck(const ArchiveParts& parts, const obs::Counter& uploaded_bytes, os::Bell& bell)
        : parts_(parts), uploaded_bytes_(uploaded_bytes), bell_(bell) {}

    // Does not block. The leader must have a base, and have uploaded the log up to `uploaded`.
    void step(LogIndex uploaded);
    void reset();
    const std::string& warning() const { return warning_; }  // "": there is none

  private:
    const ArchiveParts& parts_;
    const obs::Counter& uploaded_bytes_;
    os::Bell& bell_;
    std::unique_ptr<ArchiveTask> task_;
    std::int64_t check_at_us_ = 0;
    LogIndex expected_;  // uploaded before the last check, so that no cache of a network folder still hides it
    std::string warning_;
};

}  // namespace weir::connect

// Uploads a shard's log and its bases to the archive (archive/objects.h), while this node leads. Ingest never waits
// for it: the raft loop keeps the log for a while, and after that the history gets a gap and a new base.
//
//   weir-archive   finds the end of the history, reads committed entries, and decides when a base or an expiry is due
//   weir-base      uploads one base, or deletes what has expired
//
// Each thread has a process of its own that talks to the store (detail/archive_process.h). Progress is not logged,
// because each upload would then cause the next. It is in LocalShard::archive_state(), and in the node's report.
// A follower reports what it can add to the leader's state: an error if it does not see the leader's folder, and the
// lag if the leader's settings have no archive.
//
// Thread-safe.
#pragma once

#include "base/clock.h"
#include "catalog/catalog.h"
#include "connection/connection.h"
#include "obs/metrics.h"
#include "os/disk.h"
#include "shard/local_shard.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace weir::connect {

// All of them outlive the archiver.
struct ArchiveParts {
    catalog::Catalog& catalog;
    shard::LocalShard& shard;
    obs::Metrics& metrics;
    os::Disk& disk;
    Clock& clock;
    std::function<Result<connection::Connection>()> connection;        // as the settings have it now
    std::function<std::string()> home_id;                              // see shard::CopyManifest
    std::function<std::optional<shard::ArchiveState>()> leader_state;  // as in cluster::ClusterState
    std::string wal_dir;
    std::string version;  // of this program
    std::int64_t every_ms = 0;
};

class Archiver {
  public:
    explicit Archiver(ArchiveParts parts);
    ~Archiver();
    // Uploads what is committed, for ten seconds at most, and ends the processes and threads. The shard must still run.
    void stop();

  private:
    class Leader;
    std::unique_ptr<Leader> leader_;
};

}  // namespace weir::connect

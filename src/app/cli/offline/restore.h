// What `weir backup restore` and `weir archive restore` share: making a data directory from a copy of a shard.
#pragma once

#include "base/format.h"
#include "base/result.h"
#include "cli/console.h"
#include "os/disk.h"
#include "os/real_disk.h"
#include "server/identity.h"
#include "server/settings.h"
#include "shard/copy.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::cli {

// On a terminal only: one line that is drawn again and again, and removed at the end.
class ProgressBar {
  public:
    explicit ProgressBar(const Console& console) : console_(console) {}
    ProgressBar(const ProgressBar&) = delete;
    ProgressBar& operator=(const ProgressBar&) = delete;
    ~ProgressBar();

    // `total` 0: not known yet.
    void show(std::uint64_t bytes, std::uint64_t total);

  private:
    const Console& console_;
    std::int64_t next_us_ = 0;
};

// Runs shard::download_copy() into `dir`, with a progress bar.
Result<shard::CopyManifest> fetch_copy(const Console& console, os::Disk& disk, const std::string& dir,
                                       const shard::AskSender& ask);

// The names of the keys, logins and dashboard links that a copy has, and of the connections that it needs.
struct BackupAccess {
    std::set<std::string> keys, logins, links;
    std::set<std::string> requested;                                         // connections added through the API
    std::map<std::pair<std::string, std::string>, std::string> connections;  // by the kind and name of their user
    std::int64_t last_append_ms = 0;
    bool is_held = false;  // the copy was made of a shard that was on hold

    // `body` null: the object was dropped.
    void set(const std::string& kind, const std::string& name, const std::vector<std::string>* body);
};

void tell_hold(const Console& console);
void tell_needed_connections(const Console& console, const BackupAccess& access, const std::string& data_dir);

// A data directory that is being restored. Until install() has ended, no server starts on it, and the restore can be
// run again.
class Restore {
  public:
    // Returns whether the directory is missing, has no node's data, or has only an interrupted restore.
    static Result<bool> may_begin(os::Disk& disk, const std::string& data_dir);
    // Locks the directory and gives it an identity. `rejoins`: it replaces shard 0 of a cluster that still runs.
    // Errors: invalid_argument, conflict (it holds a node's data), io, disk_full.
    static Result<Restore> begin(os::Disk& disk, const std::string& data_dir, const shard::CopyManifest& copy,
                                 Format format, bool rejoins);

    // Returns the folder that the copy must be fetched to.
    std::string incoming() const { return shard::incoming_dir(data_dir_); }
    Result<BackupAccess> read_access(const shard::CopyManifest& copy) const;
    // Makes a single node of what was fetched, and returns its last index. The new log begins with an entry that ends
    // all logins, because any of them may have ended since, and that also has the encoded `sections`. With `holds`,
    // the node starts on hold. `history` is the archive's that it comes from, or "".
    Result<LogIndex> install(const shard::CopyManifest& copy, const BackupAccess& access, bool holds,
                             const std::string& history = {}, std::vector<std::string> sections = {});

  private:
    Restore(os::Disk& disk, std::string data_dir, os::DirLock lock, server::Identity identity);

    os::Disk* disk_;
    std::string data_dir_;
    os::DirLock lock_;
    server::Identity identity_;
};

// In archive_command.cc. Restores the data directory as archive.restore says, unless it has data.
Status restore_if_empty(const Console& console, const server::Settings& settings);

}  // namespace weir::cli

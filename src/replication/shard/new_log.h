// The two ways back from lost data. Both make one node the only voter of a log with a new number (base/logs.h).
#pragma once

#include "base/result.h"
#include "consensus/group.h"
#include "log/wal.h"
#include "os/disk.h"
#include "shard/copy.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::shard {

// A log number from a random value: 1 to 999,999,999.
std::uint32_t log_number_of(std::uint64_t random);

// Returns what comes before the payload of an entry in log.rest.
std::string rest_entry_head(const log::RecoveredEntry& entry, std::size_t payload_bytes);

// Writes `entries` of the write-ahead log in `wal_dir` to the file log.rest in `dir`.
// Errors: those of log::read_entry(), disk_full.
Status write_log_rest(os::Disk& disk, const std::string& wal_dir, const std::vector<log::RecoveredEntry>& entries,
                      const std::string& dir);

// Calls `take` with each command of the file log.rest in `dir`, if there is one. Errors: corrupt, io, those of `take`.
Status read_rest_commands(os::Disk& disk, const std::string& dir,
                          const std::function<Status(std::string_view entry)>& take);

// The same with every entry and its term. `command` is nullopt for an entry of consensus itself.
Status read_rest_entries(os::Disk& disk, const std::string& dir,
                         const std::function<Status(Term, std::optional<std::string_view> command)>& take);

// Makes a single node of the backup in incoming_dir(), with the entries of its log.rest. `data_dir` has no log yet.
// `first_entry`, unless it is empty, is the first command of the new log.
// Returns the last index of the backup. Errors: corrupt, disk_full, io.
Result<LogIndex> install_backup(os::Disk& disk, const std::string& data_dir, CopyManifest manifest,
                                std::uint64_t incarnation, std::uint32_t log_number, std::string_view first_entry);

// What the write-ahead log of a stopped node ends with.
struct LogEnd {
    LogIndex index;
    Term term;
    consensus::Membership members;
};
// Errors: not_found (there is no log), corrupt, io.
Result<LogEnd> read_log_end(os::Disk& disk, const std::string& data_dir, ShardId shard = {});

// Makes the stopped member `address` the only voter, with all entries that it has. It can be repeated after a crash.
// Errors: as read_log_end(), disk_full.
Status force_only_voter(os::Disk& disk, const std::string& data_dir, const std::string& address,
                        const consensus::Roster& roster, std::uint32_t log_number, ShardId shard = {});

}  // namespace weir::shard

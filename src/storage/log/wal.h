// The node's write-ahead log: one sequence of records for all shards, in preallocated files that are used again.
//
// File  <dir>/<slot>.wal, limits::wal_file_bytes long (longer for an append that would not fit):
//   file header, twice: magic, format version, sequence number, the oldest file still needed, where and with which crc
//   the file before was left, crc; then one `shard start` record a shard (incarnation, term, vote, membership,
//   checkpoint index and term), then records.
// Record: length u32 | crc u32 | type u8 | entry_type u8 | shard u16 | index u64 | term u64 | payload.
//   crc = CRC-32C seeded with the file's header and chained to the CRC of the record before, so that what a
//   reused file held earlier never reads as valid. A later record for the same shard and index supersedes the tail.
//   Types: entry, shard start, tombstone, and marks (what was durable when; see log/detail/wal_format.h for the bytes).
// Torn tail: the log ends at the first record that does not check, in the newest file, unless a mark further on
//   proves that the record was durable once: then the log is corrupt. A file that is not the newest must check up to
//   the point at which its successor's header was written, else the log is corrupt.
// Lost end: where the file `synced` (log/detail/wal_format.h) says that the log reached further, it is damaged.
// Damage while it is open: the log goes on in another file, and drops the damaged one once a checkpoint covers it.
// Reuse: a file is needed while it, or an older one, holds an entry above its shard's checkpoint; once the header of
//   a newer file that says so is durable it may be used again (at most four spare files are kept).
//
// Owner: the flusher thread (append, sync): one call at a time; which thread makes it may change under a lock of the
// caller's. read_entry() is free of state and may be called from any thread; so may bytes_in_use() and
// wants_checkpoint().
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "os/disk.h"

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::log {

// Where a record stands: enough to pread and check it alone.
struct WalPlace {
    std::uint32_t slot = 0;      // file
    std::uint64_t sequence = 0;  // of the file at that time; a reused file has another
    std::uint64_t offset = 0;    // of the record
    std::uint32_t length = 0;    // of the payload
    std::uint32_t previous_crc = 0;
};

// What each file opens with, a shard.
struct ShardStart {
    std::uint64_t incarnation = 0;
    Term term;
    std::uint64_t vote = 0;
    std::string membership;  // consensus' encoding, opaque here
    LogIndex checkpoint_index;
    Term checkpoint_term;
};

struct WalEntry {
    ShardId shard;
    LogIndex index;
    Term term;
    std::uint8_t entry_type = 0;            // consensus' type, opaque here
    std::vector<std::string_view> payload;  // gathered; valid during append()
};

struct RecoveredEntry {
    LogIndex index;
    Term term;
    std::uint8_t entry_type = 0;
    WalPlace place;
};

// Ordered as Raft compares logs.
struct LastEntry {
    Term term;
    LogIndex index;
    friend auto operator<=>(const LastEntry&, const LastEntry&) = default;
};

struct RecoveredShard {
    ShardStart start;                     // latest hard state and checkpoint
    std::vector<RecoveredEntry> entries;  // contiguous, the first right above the checkpoint
    LastEntry lost_end = {};  // damage took the end of the log, which had reached this and has not since; 0: no

    LogIndex last_index() const { return entries.empty() ? start.checkpoint_index : entries.back().index; }
};

struct WalOptions {
    std::uint64_t file_bytes = 64ull << 20;
    std::uint64_t wal_bytes = 1ull << 30;  // above: wants_checkpoint() names a shard
    bool closes_in_peace = true;           // false: the data beside the log is as after a crash (WalContents)
    bool notes_synced = false;             // makes the file `synced`; one that is there is kept up in any case
    bool may_lose_end = true;              // false: a log that lost its end is corrupt, because no other node has it
};

struct WalDamage {
    std::uint64_t sequence = 0;  // of the newest damaged file; 0: there is none
    std::string what = {};
};

// Says whether a start may go on with what the log holds.
using MayStart = std::function<Status(const std::map<ShardId, RecoveredShard>& recovered)>;

class Wal {
  public:
    // Opens or makes the log in the folder `dir` and reads it whole; what it found is durable when it returns. Shards
    // that it does not know get their first ShardStart from append_start(). `may_start` is asked between the reading
    // and the first write: its error is passed on, and the folder is as it was. Errors: corrupt (with file, offset,
    // what and what to do), unsupported (a later format), io, disk_full.
    static Result<std::unique_ptr<Wal>> open(os::Disk& disk, std::string dir, WalOptions options,
                                             const MayStart& may_start = {});
    virtual ~Wal() = default;  // syncs, and notes that all is durable

    virtual const std::map<ShardId, RecoveredShard>& recovered() const = 0;
    virtual void forget_recovered() = 0;  // frees it after the start

    // Writes entries (page cache); durable only after sync(). An index at or below one that is there supersedes from
    // there. `places` gets one place an entry. All entries of a call go to one file, in one gathered write; a full file
    // is left first, which costs two flushes. Errors: disk_full or io; then nothing of this call counts, but the file
    // may hold part of it: the next append writes over it, and until then a restart may find the first of its entries.
    // (disk_full is recoverable; io is not: the caller ends the process.) invalid_argument (a shard without a start, an
    // index at or below the checkpoint or beyond the next), too_large (limits::entry_bytes_max): nothing was written.
    virtual Status append(const std::vector<WalEntry>& entries, std::vector<WalPlace>& places) = 0;
    // Hard state and checkpoint of a shard: a record of the same log, and what later files open with. Entries above the
    // checkpoint stay where the log's own entry at its index has its term, else (a checkpoint installed from elsewhere,
    // or another incarnation) the shard's entries go. Errors: as append(); invalid_argument where the checkpoint goes
    // back within one incarnation; too_large (membership above 256 KiB).
    virtual Status append_start(ShardId shard, const ShardStart& start) = 0;
    virtual Status append_tombstone(ShardId shard) = 0;  // the shard is gone; not_found where it is not there
    // fdatasync of what was written since the last sync. An error must end the process.
    virtual Status sync() = 0;
    // Makes the file `synced` durable, if it has changed. Any thread, about once a second.
    virtual void flush_synced() = 0;

    // The newest file of the log that was deleted or cut, or that `known` names. Without `in_all_files` it looks only
    // at the one that it writes to. Makes the file `synced` again if that was deleted.
    virtual WalDamage find_damage(WalDamage known, bool in_all_files) = 0;
    // Appends nothing more to the files up to `sequence`. True: they are removed, and a start does not miss them.
    // False: that needs a later checkpoint. Errors: as append().
    virtual Result<bool> leave_files(std::uint64_t sequence) = 0;
    // Removes the spare files, which still hold old entries. Returns the sequence of the newest file: after
    // leave_files() of that, no byte of what was written until now is left. Errors: io.
    virtual Result<std::uint64_t> remove_spares() = 0;

    virtual std::uint64_t bytes_in_use() const = 0;  // files that may not be reused yet
    virtual bool wants_checkpoint(
        ShardId& which) const = 0;  // bytes_in_use() > wal_bytes: the shard that pins the oldest file
};

struct WalContents {
    std::map<ShardId, RecoveredShard> shards;
    // Where the log ends at a record that was begun and does not check: its file and offset. The write was cut short,
    // or it was whole and is damaged: the bytes do not say which, and the next append after an open() goes over them.
    std::string broken_at;
    std::string lost_end;          // says where the log ends before what was synced; "": it does not
    bool closed_in_peace = false;  // the last thing in it is its writer's mark that it left everything done
    // Files whose header has one whole copy instead of two. An open() writes both again.
    std::vector<std::string> damaged_headers;
    // Files whose header has no whole copy, and which are proven not to be needed. An open() removes them.
    std::vector<std::string> damaged_spares;
};
// For those who only look: reads the log as Wal::open() does, and makes, writes and syncs nothing. None in `dir`, or no
// `dir`: nothing is found. Errors: corrupt, unsupported, io; then `shards` has what was read before.
Status read_wal(os::Disk& disk, const std::string& dir, WalContents& found);

// Checks the records of a log that is open, up to its last sync. A file that is reused during the check may be named
// as damaged, so pass the result to Wal::find_damage(). `pace` is told of bytes read. Errors: io, and those of `pace`.
Result<WalDamage> scrub_wal(os::Disk& disk, const std::string& dir, const std::function<Status(std::uint64_t)>& pace);

// Whether the file `synced` has what restart_wal() needs.
bool can_restart_wal(os::Disk& disk, const std::string& dir);
// Replaces a damaged log by one without entries, which keeps the shard's term and vote and has lost its end.
// Errors: corrupt (see can_restart_wal()), disk_full, io.
Status restart_wal(os::Disk& disk, const std::string& dir, ShardId shard, const WalOptions& options);

// Reads one entry's payload and checks its CRC. Errors: corrupt, io, not_found (the file was used again).
Result<std::string> read_entry(os::Disk& disk, const std::string& dir, const WalPlace& place);

}  // namespace weir::log

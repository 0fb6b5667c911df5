// A copy of a shard: whole files with checksums, as of one log entry. A node that is new, damaged or too far behind
// gets one from another node (copy_server.h), and a backup is one.
//
//   <dir>/files/...   the files; log.rest, if there is one, has the entries that follow: {term u64 | type u8 | payload}
//   <dir>/complete    the manifest, written last: without it the copy was interrupted
//
//   manifest: "weircopy" | format u32 | index u64 | term u64 | append time i64 | hash seed u64 | membership |
//             count u32, {path | bytes u64 | checksum u64} | in a backup of one of several shards: shard u16 |
//             home id | crc32c u32 of all before
//
// A node downloads into <data>/shards/incoming. A start that finds `complete` there installs the files, then the log's
// start record, then removes `complete`. Every step can be repeated after a crash.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "consensus/group.h"
#include "definitions/copy_point.h"
#include "log/wal.h"
#include "os/disk.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::shard {

constexpr std::size_t copy_piece_bytes = 4 * limits::mib;
constexpr std::string_view log_rest_file = "log.rest";

struct CopyManifest {
    struct File {
        std::string path;  // below the shard's folder
        std::uint64_t bytes = 0;
        std::uint64_t checksum = 0;  // see add_to_checksum()
    };
    apply::CopyPoint point;
    std::uint64_t hash_seed = 0;  // of the dedup fingerprints
    consensus::Membership members;
    std::vector<File> files;
    ShardId shard = {};
    std::string home_id = {};  // see cluster::Hello; "": its cluster has one shard, or it is no backup

    std::uint64_t bytes() const;
    std::string encode() const;
    static Result<CopyManifest> decode(std::string_view bytes);  // errors: corrupt, unsupported (a later format)
};

// What a receiver asks of a sender, over a link between nodes or over HTTP.
//   kind u8 | name | index u64 | file u32 | offset u64
struct CopyRequest {
    enum class Kind : std::uint8_t {
        open = 1,  // answer: the manifest of a copy that reaches `at_least`; `building` until that is ready
        read,      // answer: up to copy_piece_bytes of a file
        close,
        open_with_log,  // as open, and with the entries that the sender does not know to be committed
        // These need no copy (heal.h).
        read_segment,  // of the segment with the path `name`, inflated: `file` bytes, or copy_piece_bytes if that is 0
        find_segment,  // answer: the name and size of the segment that has `offset`, in the folder `name`
        open_backup,   // as open, after open rounds of erasure. A node asks only itself for this
    };
    Kind kind = Kind::open;
    std::string name;  // of this copy, chosen by the receiver
    LogIndex at_least = {};
    std::uint32_t file = 0;  // its place in the manifest
    std::uint64_t offset = 0;

    std::string encode() const;
    static Result<CopyRequest> decode(std::string_view bytes);  // errors: invalid_argument
};
using AskSender = std::function<Result<std::string>(const CopyRequest&)>;  // blocks

struct Download {
    std::string dir;
    std::string name;  // CopyRequest::name; random
    LogIndex at_least;
    std::string own_files = {};  // a folder with older files of the shard; those that match are linked, not fetched
    // Called after each piece. While the sender prepares the copy `total` is 0, and it should pause. False: give up.
    std::function<bool(std::uint64_t bytes, std::uint64_t total)> progress;
    std::string member = {};  // the receiver's address, which the copy's membership must have; "": it is a backup
    std::function<Status(Format)> before_format = {};  // gets the copy's format before any file is written
    // If this callback is set and the copy fits in no other way, the event and column files in `own_files` that the
    // copy does not have are removed. The callback runs before the removal, after which the node cannot serve its own
    // data.
    std::function<void()> before_removing = {};
};
// Fetches all files and syncs them. Files that an interrupted download left are kept if their checksums match.
// Errors: those of `ask`; cancelled, corrupt (a checksum differs), not_found (the copy lacks `member`), disk_full, io.
Result<CopyManifest> download_copy(os::Disk& disk, const Download& download, const AskSender& ask);

// The file `complete` of the copy in `dir`. read: nullopt if there is none.
Status mark_complete(os::Disk& disk, const std::string& dir, const CopyManifest& manifest);
Result<std::optional<CopyManifest>> read_complete(os::Disk& disk, const std::string& dir);

// A file's checksum begins at 0, and takes the file in pieces of copy_piece_bytes. It is no CRC: all files of one
// length whose records end with their own CRC, as those of a segment's index do, have the same one.
std::uint64_t add_to_checksum(std::uint64_t so_far, std::string_view piece);
// Whether there is a file at `path` with this size and checksum. Errors: io.
Result<bool> file_matches(os::Disk& disk, const std::string& path, const CopyManifest::File& file);
// One piece of a file below `dir`. Errors: invalid_argument (no such piece), corrupt (the file is shorter), io.
Result<std::string> read_piece(os::Disk& disk, const std::string& dir, const CopyManifest& manifest,
                               const CopyRequest& request);

inline std::string incoming_dir(const std::string& data_dir) {
    return data_dir + "/shards/incoming";
}
inline std::string shard_dir(const std::string& data_dir, ShardId shard) {
    return concat(data_dir, "/shards/", shard.value);
}

// Installs the complete copy in incoming_dir(), if there is one, in the place of the shard, which must not be open. The
// node keeps its own term and vote, and its later entries if they continue the copy. `incarnation`: for a log that is
// made now. `then`: more to do before the copy is removed.
// Errors: conflict (the copy ends before the node's own log begins, and is discarded), corrupt, disk_full, io.
Status install_copy(os::Disk& disk, const std::string& data_dir, ShardId shard, log::WalOptions wal_options,
                    std::uint64_t incarnation, const std::function<Status(log::Wal&)>& then = nullptr);

}  // namespace weir::shard

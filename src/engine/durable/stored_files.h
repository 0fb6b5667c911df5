// The files that a checkpoint lists, and the check of each against its own checksums: for copies, backups and the
// scrub. These files only grow, so a check may run beside the server. Any thread.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "dedup/run.h"
#include "log/journal.h"
#include "log/partition.h"
#include "os/disk.h"
#include "stream/state_store.h"

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace weir::apply {

struct StoredFile {
    enum class Kind : std::uint8_t { segment, index, journal, run };
    Kind kind = Kind::segment;
    std::string path;  // below the shard's folder; of a segment without .zst
    ObjectId stream;
    std::string stream_name;
    std::uint64_t bytes = 0;  // not of a run
    // Of a segment and its index. The bound is that of a partition which has only this segment.
    PartitionNo partition = 0;
    log::ReadBound bound = {};
    bool is_sealed = false;
    log::OpenIndexRange tail = {};  // the part without an index entry; if that is empty, the segment's least time
    log::JournalFileState journal = {};
    dedup::RunState run = {};
};

// Reads, and so checks, every value of the state store in `state_dir`, which nobody else may have open.
// Errors: corrupt, io.
Result<std::vector<StoredFile>> list_stored_files(const std::string& state_dir);
Result<std::vector<StoredFile>> list_stored_files(stream::StateStore& state);

// Is told of bytes that were read. It may pause, and its error ends the check.
using Pace = std::function<Status(std::uint64_t bytes)>;

// Errors: corrupt (names the file), not_found, io, and those of `pace`.
Status check_stored_file(os::Disk& disk, const std::string& shard_dir, const StoredFile& file, const Pace& pace = {});
// The same where nothing removes files, so that one that is missing is corrupt. An index is only an aid, and passes.
Status check_copied_file(os::Disk& disk, const std::string& dir, const StoredFile& file);

// Of a damaged segment: the offsets from `from` up to, not including, `to` cover all that cannot be read.
using UnreadableOffsets = log::OffsetRange;
UnreadableOffsets find_unreadable(os::Disk& disk, const std::string& shard_dir, const StoredFile& segment);
// See log/blank.h. `files`: at least the journal of its stream. `scratch_path`: on the same file system.
Result<std::int64_t> blank_segment(os::Disk& disk, const std::string& shard_dir, const StoredFile& segment,
                                   const std::vector<StoredFile>& files, const std::string& scratch_path);

}  // namespace weir::apply

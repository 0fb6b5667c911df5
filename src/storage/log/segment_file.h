// A segment's file, compressed or not. Each node replaces a sealed <base>.log by <base>.log.zst when it likes. That
// inflates to the same bytes, so positions, indexes and the lengths in checkpoints stay as they are.
//
//   zstd frames of 256 KiB each | skippable frame: {compressed u32 | inflated u32} a frame, count u32 | 0 u8 | magic
//   u32
//
// This is zstd's seekable format, and `zstd -d` restores the segment. The new file is durable before the old one goes,
// so one of the two always exists. If both do, the .log is read. Compressed segments belong to format 3.
// If the table is damaged, each opening finds the frames by reading the whole file.
#pragma once

#include "base/result.h"
#include "os/disk.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::log {

constexpr std::string_view compressed_suffix = ".zst";

// <base>, or <base>_<end>_<generation> once it was rewritten (rewrite.h).
struct SegmentName {
    std::int64_t base_offset = 0;
    std::int64_t end_offset = 0;  // 0, like the generation, unless it was rewritten
    std::uint64_t generation = 0;
    bool operator==(const SegmentName&) const = default;
    // nullopt: `file` is not such a name with this suffix.
    static std::optional<SegmentName> parse(std::string_view file, std::string_view suffix);
};
std::string segment_path(const std::string& partition_dir, const SegmentName& name);  // ends with .log
std::string index_path(const std::string& partition_dir, const SegmentName& name);

// A partition's segments, ascending, without those that a rewritten one replaces. Errors: not_found, io.
Result<std::vector<SegmentName>> list_segments(os::Disk& disk, const std::string& partition_dir);

// The uncompressed bytes of the segment at `path`, which may name either form. For reading by one thread.
// Errors: not_found, corrupt, io.
Result<std::unique_ptr<os::File>> open_segment(os::Disk& disk, const std::string& path);

// Whether samples of the .log at `path` shrink by an eighth. Batches that are compressed already do not.
// Errors: not_found, io.
Result<bool> is_worth_compressing(os::Disk& disk, const std::string& path);

// Replaces the .log at `path`, which a durable checkpoint must list as sealed. `scratch_path` is on the same file
// system, and is overwritten. Errors: not_found (retention removed it), disk_full, io, and those of `go_on`.
Status compress_segment(os::Disk& disk, const std::string& path, const std::string& scratch_path,
                        const std::function<Status()>& go_on);

// Disk::remove(), which also removes a segment's compressed form.
Status remove_log_file(os::Disk& disk, const std::string& path);

}  // namespace weir::log

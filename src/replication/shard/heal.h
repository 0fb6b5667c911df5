// Heals a damaged segment from the other nodes' files, without a copy of the shard.
//
// Nodes that have done the same rewrites have the same bytes. So the segment is put together batch by batch, each from
// the first node that has it intact, and all nodes may have damage in it.
//
// A damaged segment cannot be rewritten, so the others may be further with DELETE and compaction, and no longer have
// that version. Then their rewritten segment takes its place. Where a compaction waits, so do their rewritten segments
// before it: otherwise an older record could outlive the last one of its key.
//
// No threads of its own. It blocks while it asks.
#pragma once

#include "base/result.h"
#include "durable/stored_files.h"
#include "log/partition.h"
#include "os/disk.h"
#include "shard/copy.h"

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace weir::shard {

struct Healing {
    std::string dir;          // of the shard
    std::string scratch_dir;  // on the same file system. The caller removes it afterwards
    std::uint64_t free_bytes_min = 0;
    std::vector<AskSender> senders;
    // Applier::partition_state() and Applier::adopt_healed(), for the segment's partition.
    std::function<Result<log::PartitionState>()> state;
    std::function<Status(const std::vector<log::SegmentState>&)> adopt;
};

// Succeeds also if the shard no longer has that segment.
// Errors: building (this node has to get further first), not_found and corrupt (the others have nothing that helps),
// conflict (their segments end elsewhere), disk_full, io, and those of `healing`.
Status heal_segment(os::Disk& disk, const Healing& healing, const apply::StoredFile& segment);

// Answers CopyRequest::Kind::find_segment and read_segment. Errors: invalid_argument, not_found, corrupt, io.
Result<std::string> answer_healer(os::Disk& disk, const std::string& shard_dir, const CopyRequest& request);

}  // namespace weir::shard

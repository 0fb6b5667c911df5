// What the parts of `weir archive` share.
#pragma once

#include "archive/reader.h"
#include "cli/command.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::cli {

struct ArchiveOptions {
    std::string connection, config, history, to;
    std::int64_t shard = -1;  // not said
    bool rejoins = false, is_confirmed = false, detaches = false;
};

// Errors: invalid_argument, not_found.
Result<archive::Reader> open_archive(const Call& call, const ArchiveOptions& options);
// Reads --to. An index also says the shard. Errors: invalid_argument.
Result<archive::Point> read_restore_point(ArchiveOptions& options);
// Returns the histories that the options leave to choose from. Errors: also not_found, if there is none.
Result<std::vector<archive::Listing>> restorable_histories(archive::Reader& reader, const ArchiveOptions& options);
// Writes the entries after the base to log.rest in `files`, and returns the last one.
Result<apply::CopyPoint> fetch_log(os::Disk& disk, const std::string& files, archive::Reader& reader,
                                   const archive::Listing& history, const archive::Base& base,
                                   const archive::Point& point);

void declare_undo(Command& archive, ArchiveOptions& options);  // in undo/

}  // namespace weir::cli

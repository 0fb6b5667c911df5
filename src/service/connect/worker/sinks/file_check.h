// Verifies the files of a lossless sink with FORMAT RECORDS or PARQUET. The file names show whether a file is missing
// (adapters/range_names.h). Files with events that the stream still has are downloaded and compared with the stream.
//
// An event is right if any file has it unchanged, because files from before a restore can have other events at the
// same offsets. The check shares nothing with the sink's run, so it can have a thread of its own. It needs three bits
// of memory for each offset of the stream.
#pragma once

#include "adapters/range_names.h"
#include "connect/detail/model.h"
#include "connect/worker.h"
#include "connection/connection.h"

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connect {

// In the names of the files that RESEND MISSING EVENTS writes.
inline constexpr std::string_view missing_file_mark = "-missing-";

struct FileCheckPlan {
    connection::Connection connection;
    Definition sink;
    Progress progress;                        // everything up to its position is already in files
    std::vector<std::int64_t> first_offsets;  // by partition: where the sink's epoch began
    std::string shard_dir;
    FileReaders readers;
};

// Adds to the counts, differences and notes of `out`. Errors: cancelled, and those of the store and of the stream.
Status check_sink_files(const FileCheckPlan& plan, const std::atomic<bool>& is_cancelled, Verification& out);

// The events that the stream has, that the sink has passed, and that no file has.
struct UnfiledEvents {
    std::vector<std::int64_t> firsts;            // by partition
    std::vector<std::vector<bool>> are_missing;  // from there on

    bool has(const adapters::Row& row) const;
};
// Errors: as above; forbidden, if a file cannot be read.
Result<UnfiledEvents> find_unfiled_events(const FileCheckPlan& plan);

}  // namespace weir::connect

// Does view.db say what the checkpoint says? Both are written of one state, so where they stand at one index the tables
// of definitions/tables.h follow from the checkpoint's records, row by row. Offline: for doctor. The rows of views and
// what comes with them (late rows, windows) follow from the events alone: doctor/recompute.h.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "durable/checkpoint.h"
#include "store/database.h"
#include "stream/state_store.h"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace weir::apply {

struct CheckpointRecords {
    AppliedRecord applied;
    std::map<ObjectId, StreamRecord> streams;
    std::map<ObjectId, ViewRecord> views;
};

struct TableDifferences {
    std::uint64_t count = 0;        // of rows; the first of them are told
    std::vector<std::string> told;  // "_objects of access: name is 'bccess', the checkpoint says 'access'"
};

constexpr std::size_t table_differences_told_max = 3;

// `state` is the checkpoint's, at whose index `view_db` stands. Which ids can be looked up stands in view.db a row
// commit later than in the checkpoint: only behind a stop in peace is it there for certain. Errors: corrupt, io.
Result<TableDifferences> compare_tables(store::Database& view_db, stream::StateStore& state,
                                        const CheckpointRecords& records, bool stopped_in_peace);

}  // namespace weir::apply

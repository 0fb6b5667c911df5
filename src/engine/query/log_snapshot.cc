#include "query/log_snapshot.h"

#include <algorithm>
#include <string>
#include <vector>

namespace weir::query {

Result<std::map<PartitionNo, Gaps>> read_gaps(store::Reader& reader, ObjectId stream) {
    std::map<PartitionNo, Gaps> all;
    TRY(reader.query_internal(
        "SELECT partition, gaps_below, removed, tombstones_below, tombstones_index FROM main._rewrites WHERE "
        "stream = ?1 AND partition >= 0",
        [&](const std::vector<store::Value>& row) {
            all[static_cast<PartitionNo>(row[0].integer)] = {row[1].integer, row[2].integer, row[3].integer,
                                                             LogIndex(static_cast<std::uint64_t>(row[4].integer))};
        },
        {store::Value::of(static_cast<std::int64_t>(stream.packed()))}));
    return all;
}

Result<LogSnapshot> read_log_snapshot(store::Reader& reader, ObjectId stream) {
    LogSnapshot snapshot;
    const std::vector<store::Value> id = {store::Value::of(static_cast<std::int64_t>(stream.packed()))};
    bool exists = false;
    std::string being_built;
    std::string journal;
    TRY(reader.query_internal(
        "SELECT iif(state = 'building', name, '') FROM main._objects WHERE kind = 'stream' AND id = ?1",
        [&](const std::vector<store::Value>& row) {
            exists = true;
            being_built = row[0].text;
        },
        id));
    if (!being_built.empty()) return Error{Errc::building, "stream " + being_built + " is being built"};
    TRY(reader.query_internal("SELECT idx FROM main._applied", [&](const std::vector<store::Value>& row) {
        snapshot.applied = LogIndex(static_cast<std::uint64_t>(row[0].integer));
    }));
    TRY(reader.query_internal(
        "SELECT partition, start_offset, end_offset, last_segment, last_bytes FROM main._ends WHERE partition >= 0 AND "
        "stream = ?1",
        [&](const std::vector<store::Value>& row) {
            snapshot.bounds[static_cast<PartitionNo>(row[0].integer)] = {row[1].integer, row[2].integer, row[3].integer,
                                                                         static_cast<std::uint64_t>(row[4].integer)};
        },
        id));
    TRY(reader.query_internal(
        "SELECT state FROM main._journals WHERE stream = ?1",
        [&](const std::vector<store::Value>& row) { journal = row[0].text; }, id));
    if (!exists) return Error{Errc::not_found, "there is no stream " + stream.text()};
    if (!journal.empty()) snapshot.journal = TRY(log::JournalState::decode(journal));
    snapshot.gaps = TRY(read_gaps(reader, stream));
    return snapshot;
}

log::OffsetRange kept_offsets(const log::JournalBatch& batch, const LogSnapshot& snapshot) {
    const auto bound = snapshot.bounds.find(batch.partition);
    if (bound == snapshot.bounds.end()) return {};
    const std::int64_t from = std::max(batch.base_offset, bound->second.start_offset);
    return {from, std::max(from, std::min<std::int64_t>(batch.base_offset + batch.count, bound->second.end_offset))};
}

}  // namespace weir::query

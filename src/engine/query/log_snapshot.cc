#include "query/log_snapshot.h"

#include "log/hidden_records.h"
#include "query/view_db.h"

#include <algorithm>

namespace weir::query {

Result<std::map<PartitionNo, Gaps>> read_gaps(store::Reader& reader, ObjectId stream) {
    std::map<PartitionNo, Gaps> all;
    constexpr const char* rewrites =
        "SELECT partition, gaps_below, removed, tombstones_below, tombstones_index FROM main._rewrites WHERE "
        "stream = ?1 AND partition >= 0";
    for (const OwnedRow& row : TRY(select_rows(reader, rewrites, {id_value(stream)})))
        all[static_cast<PartitionNo>(row[0].integer)] = {row[1].integer, row[2].integer, row[3].integer,
                                                         LogIndex(static_cast<std::uint64_t>(row[4].integer))};
    return all;
}

Result<LogSnapshot> read_log_snapshot(store::Reader& reader, ObjectId stream) {
    constexpr const char* being_built =
        "SELECT iif(state = 'building', name, '') FROM main._objects WHERE kind = 'stream' AND id = ?1";
    const OwnedValue name = TRY(select_value(reader, being_built, {id_value(stream)}));
    if (name.type == store::ValueType::null) return make_error(Errc::not_found, "there is no stream ", stream.text());
    if (!name.text.empty()) return make_error(Errc::building, "stream ", name.text, " is being built");
    LogSnapshot snapshot;
    snapshot.applied = TRY(read_applied(reader));
    snapshot.bounds = TRY(read_bounds(reader, stream, "partition >= 0"));
    snapshot.journal = TRY(read_journal_state(reader, stream));
    snapshot.gaps = TRY(read_gaps(reader, stream));
    TRY(hide_erased_changes(reader, stream, snapshot.bounds));
    for (const auto& [partition, bound] : snapshot.bounds)
        if (bound.hidden)
            snapshot.gaps[partition].below = std::max(snapshot.gaps[partition].below, bound.hidden->below);
    return snapshot;
}

log::OffsetRange kept_offsets(const log::JournalBatch& batch, const LogSnapshot& snapshot) {
    const auto bound = snapshot.bounds.find(batch.partition);
    if (bound == snapshot.bounds.end()) return {};
    const std::int64_t from = std::max(batch.base_offset, bound->second.start_offset);
    return {from, std::max(from, std::min<std::int64_t>(batch.base_offset + batch.count, bound->second.end_offset))};
}

}  // namespace weir::query

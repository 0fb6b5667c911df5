#include "query/view_db.h"

#include "definitions/erased_keys.h"
#include "query/row_source.h"

#include <algorithm>

namespace weir::query {

Result<std::unique_ptr<store::Reader>> open_view_db(const std::string& shard_dir) {
    return store::Reader::open(shard_dir + "/view.db", [] { return std::int64_t{0}; });
}

Result<OwnedRows> select_rows(store::Reader& reader, const std::string& sql, const Row& parameters) {
    OwnedRows rows;
    const auto keep = [&rows](const Row& row) {
        std::ranges::transform(row, rows.emplace_back(row.size()).begin(), own);
    };
    TRY(reader.query_internal(sql, keep, parameters));
    return rows;
}

Result<OwnedValue> select_value(store::Reader& reader, const std::string& sql, const Row& parameters) {
    OwnedValue value;
    const auto keep = [&value](const Row& row) { value = own(row[0]); };
    TRY(reader.query_internal(sql, keep, parameters));
    return value;
}

Result<LogIndex> read_applied(store::Reader& reader) {
    return LogIndex(static_cast<std::uint64_t>(TRY(select_value(reader, "SELECT idx FROM main._applied")).integer));
}

Result<log::JournalState> read_journal_state(store::Reader& reader, ObjectId stream) {
    const OwnedValue state =
        TRY(select_value(reader, "SELECT state FROM main._journals WHERE stream = ?1", {id_value(stream)}));
    return state.text.empty() ? log::JournalState() : log::JournalState::decode(state.text);
}

Result<std::map<PartitionNo, log::ReadBound>> read_bounds(store::Reader& reader, ObjectId stream,
                                                          std::string_view which) {
    std::map<PartitionNo, log::ReadBound> bounds;
    constexpr const char* ends =
        "SELECT partition, start_offset, end_offset, last_segment, last_bytes FROM main._ends WHERE stream = ?1 AND ";
    const auto keep = [&bounds](const Row& row) {
        bounds[static_cast<PartitionNo>(row[0].integer)] = {row[1].integer, row[2].integer, row[3].integer,
                                                            static_cast<std::uint64_t>(row[4].integer)};
    };
    TRY(reader.query_internal(concat(ends, which), keep, {id_value(stream)}));
    return bounds;
}

Status hide_erased_changes(store::Reader& reader, ObjectId stream, std::map<PartitionNo, log::ReadBound>& bounds) {
    constexpr const char* has_keys = "SELECT 1 FROM main._erased_from WHERE stream = ?1 LIMIT 1";
    if (TRY(select_value(reader, has_keys, {id_value(stream)})).integer == 0) return {};
    const apply::SelectRows select = [&reader](const std::string& sql, const auto& on_row) {
        return reader.query_internal(sql, on_row);
    };
    for (const auto& [partition, hidden] : TRY(apply::read_hidden_changes(select, stream)))
        if (const auto bound = bounds.find(partition); bound != bounds.end()) bound->second.hidden = hidden;
    return {};
}

}  // namespace weir::query

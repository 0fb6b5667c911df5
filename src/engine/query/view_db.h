// How this room reads view.db (definitions/tables.h). What gets a reader runs inside of its snapshot. Errors: corrupt,
// io. Private to query/.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "definitions/registry.h"
#include "definitions/tables.h"
#include "log/journal.h"
#include "log/partition.h"
#include "query/tables.h"
#include "store/reader.h"

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::query {

using Row = std::vector<store::Value>;
using OwnedRow = std::vector<OwnedValue>;

inline store::Value id_value(ObjectId id) {
    return store::Value::of(static_cast<std::int64_t>(id.packed()));
}
inline ObjectId id_of(std::int64_t packed) {
    return ObjectId::from_packed(static_cast<std::uint64_t>(packed));
}
inline std::string journal_dir(const std::string& shard_dir, ObjectId stream) {
    return apply::stream_dir(shard_dir, stream) + "/journal";
}

// For statements of our own, which have no deadline. Errors: also not_found.
Result<std::unique_ptr<store::Reader>> open_view_db(const std::string& shard_dir);

// What `read` returns in a snapshot of its own.
auto in_snapshot(store::Reader& reader, const auto& read) -> decltype(read()) {
    TRY(reader.begin_snapshot());
    auto result = read();
    reader.end_snapshot();
    return result;
}

Result<OwnedRows> select_rows(store::Reader& reader, const std::string& sql, const Row& parameters = {});
// Of a statement with one column and at most one row. NULL: it has no row.
Result<OwnedValue> select_value(store::Reader& reader, const std::string& sql, const Row& parameters = {});

Result<LogIndex> read_applied(store::Reader& reader);
Result<log::JournalState> read_journal_state(store::Reader& reader, ObjectId stream);
// `which`: a condition on `partition`.
Result<std::map<PartitionNo, log::ReadBound>> read_bounds(store::Reader& reader, ObjectId stream,
                                                          std::string_view which);

// Makes readers of these partitions skip the changes of a table's deleted rows (definitions/erased_keys.h).
Status hide_erased_changes(store::Reader& reader, ObjectId stream, std::map<PartitionNo, log::ReadBound>& bounds);

// The catalog's objects as of the reader's snapshot.
apply::FindObject find_by_reader(store::Reader& reader);

}  // namespace weir::query

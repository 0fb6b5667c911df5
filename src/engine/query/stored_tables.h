// The `sys` tables that a worker computes from view.db, inside the query's snapshot.
#pragma once

#include "base/result.h"
#include "os/disk.h"
#include "query/tables.h"
#include "sql/stream_scope.h"
#include "store/reader.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::query {

struct StoredTable {
    enum class Access : std::uint8_t {
        unlimited,  // it is empty for a key that is limited to some streams
        by_object,  // such a key sees the rows whose `object_column` names a stream or view that it can read
        by_reader,  // `read` decides
        admin,      // it is refused to all but an admin who is not limited
    };
    struct Source {
        store::Reader& reader;
        os::Disk& disk;
        const std::string& shard_dir;
        const sql::StreamScope& scope;
        std::int64_t now_ms;
    };

    std::string name;
    RowsFrom rows_from;
    Access access;
    TableColumns columns;
    std::string select;                                  // over the internal tables; ?leader is the leader's name
    Result<OwnedRows> (*read)(const Source&) = nullptr;  // in place of `select`
    std::size_t object_column = 0;
};

const std::vector<StoredTable>& stored_tables();
const StoredTable* find_stored_table(std::string_view name);  // in any case of its letters; null: there is none

}  // namespace weir::query

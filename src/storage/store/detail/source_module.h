// The SQLite module behind TableSource: one virtual table a source. Private to store/.
#pragma once

#include "base/result.h"
#include "store/detail/kept_rows.h"
#include "store/detail/sqlite.h"
#include "store/table_source.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::store::detail {

// What a plan asked for again and again has read.
struct Kept {
    std::uint64_t asked = 0;
    std::int64_t rows_read = 0;  // by look-ups in a sorted table
    std::shared_ptr<const KeptRows> rows;
    std::string constraints;        // that were handed down for them
    bool is_unconstrained = false;  // for they were others the next time
};

// What the module knows of a connection's sources. `CREATE VIRTUAL TABLE temp.x USING weir_source(i)` makes sources[i]
// a table. Must outlive the connection.
struct SourceRegistry {
    std::vector<std::shared_ptr<TableSource>> sources;
    // The error of the last failed scan or spill file: SQLite passes on only a message.
    std::optional<Error> error;
    // Whether the statement in progress still has time; asked while rows of a join are read into memory.
    std::function<Status()> go_on;
    std::map<std::pair<const TableSource*, std::string>, Kept> kept;  // of the statement in progress, by the plan
    std::size_t kept_bytes_max = 0;                                   // in memory, all of them together
    SpillSpace* spill = nullptr;
};

Status register_source_module(sqlite3* db, SourceRegistry* registry);

}  // namespace weir::store::detail

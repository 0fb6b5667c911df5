// Tables whose rows only the server's process knows, as values.
#pragma once

#include "sql/stream_scope.h"
#include "store/value.h"

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace weir::query {

// A parameter or result value that owns its bytes.
struct OwnedValue {
    store::ValueType type = store::ValueType::null;
    std::int64_t integer = 0;
    double real = 0;
    std::string text;
};

using TableColumns = std::vector<std::pair<std::string, std::string>>;  // name, type as in QueryColumn

// A system table that the server's process fills. It concerns the whole server, so it is empty for a key that is
// limited to some streams.
struct ServerTable {
    std::string name;  // "sys.config"
    TableColumns columns;
    // A value a column. Called on the thread of each query that names the table: thread-safe, does not wait for
    // queries.
    std::function<std::vector<std::vector<OwnedValue>>()> rows;
    // The rows for a limited key, if it is to see some.
    std::function<std::vector<std::vector<OwnedValue>>(const sql::StreamScope&)> rows_within = {};
};

// The same on its way to a worker.
struct TableRows {
    std::string name;
    TableColumns columns;
    std::vector<std::vector<OwnedValue>> rows;
};

}  // namespace weir::query

// Tables whose rows only the server's process knows (settings, metrics), as values. A worker cannot read them anywhere,
// so the rows travel to it with each query that names the table.
#pragma once

#include "sql/stream_scope.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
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

using OwnedRows = std::vector<std::vector<OwnedValue>>;

OwnedValue text_or_null(std::string text);  // NULL if it is empty
OwnedValue number_or_null(std::optional<std::int64_t> number);

using TableColumns = std::vector<std::pair<std::string, std::string>>;  // name, type as in QueryColumn
TableColumns typed_columns(std::string_view list);                      // "name TEXT, started_at TIMESTAMP"

// Whose rows a `sys` table shows in a cluster of several shards.
enum class RowsFrom : std::uint8_t {
    this_node,    // the one that runs the query
    every_shard,  // one after the other
    first_shard,
    group_positions,  // statement/groups.h puts each row together from two shards
};

// A system table that the server's process fills. It concerns the whole server, so it is empty for a key that is
// limited to some streams.
struct ServerTable {
    std::string name;  // "sys.config"
    RowsFrom rows_from;
    TableColumns columns;
    // A value a column. Called on the thread of each query that names the table: thread-safe, does not wait for
    // queries.
    std::function<OwnedRows()> rows;
    // The rows for a limited key, if it is to see some. If set, it also gives those for a scope that is for no
    // customer.
    std::function<OwnedRows(const sql::StreamScope&)> rows_within = {};
    bool needs_admin = false;  // others get no rows
};

// The same on its way to a worker.
struct TableRows {
    std::string name;
    TableColumns columns;
    std::vector<std::vector<OwnedValue>> rows;
    std::vector<std::string> identities = {};  // as in sql::TableShape; only a query with bindings needs them
};

// The tables that `sql` mentions, with their rows of now. Text that does not tokenize mentions none: the worker says
// what is wrong with it. Thread-safe as far as the tables' own functions are.
std::vector<TableRows> mentioned_tables(const std::vector<ServerTable>& tables, std::string_view sql,
                                        const sql::StreamScope& scope = {}, bool is_admin = false);

// Whether `sql` mentions this table, by the same rule.
bool mentions_table(std::string_view sql, std::string_view table);

// About what the rows take on their way.
std::size_t size_of(const std::vector<TableRows>& tables);

}  // namespace weir::query

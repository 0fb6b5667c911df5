// A sink's table in ClickHouse. Opening it creates it if it is missing, follows the relation's changes, and finds the
// column that gets each value.
//
// The comment of a table that the sink has created has the sink's id, and then the note of column_names.h.
#pragma once

#include "adapters/clickhouse/client.h"
#include "adapters/clickhouse/types.h"
#include "adapters/target.h"
#include "base/result.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace weir::adapters {

// A column of the table that the sink fills.
struct ClickHouseField {
    enum class Source : std::uint8_t { column, time, partition, offset, key, version, deleted };

    std::string name;
    ClickHouseType type;
    Source source = Source::column;
    std::size_t column = 0;  // of the relation
    bool has_default = false;
    bool is_in_key = false;         // the table is sorted or partitioned by it
    std::string blank = {};         // the bytes that stand under a NULL; for a collection, JSON
    std::string null_refusal = {};  // why a row with NULL here is refused; "" if it is not
};

struct ClickHouseTable {
    // Errors: unsupported (somebody has to change the table), io.
    static Result<ClickHouseTable> open(const Sink& sink, ClickHouseClient& client);

    // Errors: recovering (its definition has changed since open()), io.
    Status check_unaltered(ClickHouseClient& client) const;
    // Null: the table lacks it.
    const ClickHouseField* field_of(ClickHouseField::Source source, std::size_t column = 0) const;

    std::string name;  // quoted, with its database
    std::string uuid;
    bool is_own = false;
    bool keeps_rows = false;  // its engine neither merges rows nor passes them on
    bool has_ttl = false;
    std::vector<ClickHouseField> fields;
    std::vector<std::string> warnings;
    std::string definition_query;
    std::vector<std::string> definition;  // the answer to that query at the time of open()
    // The same for the definitions of all tables and views that get a stream's rows.
    std::string dependents_query;
    std::vector<std::string> dependents;
};

}  // namespace weir::adapters

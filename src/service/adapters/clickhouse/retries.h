// Checks that a repeated INSERT sends each row to the same shard and partition as before. ClickHouse remembers a
// batch's token for each of those separately, so a row that moves is dropped as a duplicate, or is stored twice.
//
// The check follows the rows from the sink's table through materialized views and Distributed tables, as far as the
// user may see those.
#pragma once

#include "adapters/clickhouse/client.h"
#include "adapters/clickhouse/table.h"
#include "base/result.h"

#include <string>

namespace weir::adapters {

// Whether a table with this `engine` and `engine_full` in system.tables ignores a repeated token.
bool deduplicates_in_clickhouse(const std::string& engine, const std::string& definition);

// Sets the `null_refusal` of the table's fields, and its `dependents`. It may add warnings.
// Errors: unsupported (somebody has to change a table), io.
Status check_clickhouse_retries(ClickHouseClient& client, const std::string& database, const std::string& name,
                                ClickHouseTable& table);

}  // namespace weir::adapters

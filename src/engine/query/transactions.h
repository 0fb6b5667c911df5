// Kafka's transactions as view.db has them (durable/transaction_store.h). All of these run inside of the reader's
// snapshot. Errors: corrupt, io.
#pragma once

#include "base/result.h"
#include "log/staging.h"
#include "query/tables.h"
#include "store/reader.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::query {

// That of an unknown id has only its name.
Result<log::Transaction> read_transaction(store::Reader& reader, std::string_view name);

// Those of this shard for which `where`, a condition on _staged, holds. `parameter` is its ?1.
Result<std::vector<log::StagedTransaction>> read_staged(store::Reader& reader, std::string_view where,
                                                        std::int64_t parameter);

// The rows of sys.transactions.
Result<OwnedRows> transaction_rows(store::Reader& reader, std::int64_t now_ms);

}  // namespace weir::query

// A query on its way to a node of another shard, and its whole result on the way back.
//
//   result: the frame `columns` | the frame `done` | the body of a frame `rows`       (wire.h; each with its length)
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "query/pool.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::query {

// Of one result, and of all tables that a query brings. It counts memory: see memory_of().
inline constexpr std::size_t sent_rows_bytes_max = 64 * limits::mib;
std::size_t memory_of(const std::vector<TableRows>& tables);

std::string encode_query(const QueryRequest& request);
Result<QueryRequest> decode_query(std::string_view bytes);  // errors: corrupt

// Errors: as Pool::run(); too_large above sent_rows_bytes_max.
Result<std::string> run_to_bytes(Pool& pool, const QueryRequest& request);
// These read what run_to_bytes() made. Errors: corrupt; cancelled (the sink stopped it).
Result<QuerySummary> replay_rows(std::string_view bytes, ResultSink& sink);
Status append_rows(std::string_view bytes, TableRows& table);  // the first result gives the table its columns

}  // namespace weir::query

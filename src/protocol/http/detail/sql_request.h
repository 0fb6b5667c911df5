// What /v1/sql was asked: the statement and how to run it.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "definitions/saved_query.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "query/pool.h"
#include "statement/execute.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::http {

struct SqlRequest {
    std::string statement;
    std::vector<query::OwnedValue> parameters;
    std::vector<ShardIndex> min_index;  // empty: not asked for
    std::int64_t timeout_ms = limits::sql_timeout_ms_default;
    bool has_timeout = false;  // the client has chosen it
    std::int64_t rows_max = limits::sql_rows_all;
    ResultFormat format = ResultFormat::rows;
    bool requires_current = false, allows_stale = false;
    std::optional<bool> careful;         // as in auth::Caller
    std::string time_zone;               // empty: UTC
    std::string binding;                 // as in a statement::Request
    std::vector<std::string> customers;  // preview the rows that these customers get; empty: no preview
    // The statement names its parameters, as in :country. Each has its value as its default.
    std::optional<std::vector<apply::DeclaredParameter>> named;
    std::string range;     // such as "1h": it gives :from and :to
    bool is_tile = false;  // see serving/tiles.h
};

// Returns a key's scope as it is, or narrowed to `customers` if there are any. Errors: invalid_argument.
inline Result<sql::StreamScope> scope_for(const sql::StreamScope& of_key, const std::vector<std::string>& customers) {
    return customers.empty() ? of_key : of_key.for_customers(customers);
}

// From the body (the statement, or JSON) and the URL (format, and the rest for plain statements; query if there is no
// body). Errors: invalid_argument (unknown members and parameters too), too_large (the statement), unsupported (the
// content type).
Result<SqlRequest> read_sql_request(std::string_view content_type, std::string_view body, const Parameters& url);

// Runs `asked`, with the text and the values of `bound` if that is not null. Blocks.
Result<Answer> answer_sql(const RouteContext& context, const Call& call, SqlRequest asked, const BoundQuery* bound,
                          Reply& reply);
// Runs a query that is ready to run, and sends its rows as they come. Blocks.
// Errors: those of statement::execute(), if nothing was sent yet. A later one breaks the connection.
Result<Answer> stream_query(const RouteContext& context, const auth::Caller& caller, statement::Request request,
                            ResultFormat format, Reply& reply);

}  // namespace weir::http

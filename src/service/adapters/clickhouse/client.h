// Statements over ClickHouse's HTTP interface. A request may be repeated, so a statement must do no harm if it runs
// twice.
//
// Calls block. Errors: io, unless a call says more. Owner: one thread.
#pragma once

#include "base/result.h"
#include "connection/connection.h"
#include "connection/http_client.h"

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

std::string clickhouse_name(std::string_view name);  // in backquotes
std::string clickhouse_text(std::string_view text);  // in single quotes

class ClickHouseClient {
  public:
    // `connection` outlives it.
    ClickHouseClient(const connection::Connection& connection, const connection::OnRetry& on_retry);

    const std::string& database() const { return database_; }

    // Every column of the query must be a String. Returns the cells of all rows.
    Result<std::vector<std::string>> texts(const std::string& query);
    // For a query or a change that may take minutes. `on_bytes` gets the result in pieces.
    Status run_long(std::string statement, std::function<Status(std::string_view)> on_bytes = {});
    // `body` is an INSERT with its rows. ClickHouse ignores it if the table has recently had one with that token.
    // Errors: also invalid_argument and too_large, if rows were refused and none was stored.
    Status insert(std::string body, const std::string& token);

  private:
    // Errors: those of insert().
    Status send(connection::HttpClient& client, connection::HttpRequest request, const std::string& settings);

    const connection::Connection& connection_;
    const std::string database_;
    connection::HttpClient client_, long_client_;
};

}  // namespace weir::adapters

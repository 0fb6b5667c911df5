// A connection to PostgreSQL. It keeps nothing in the session, so a pooler may give each transaction another one.
// Errors say what target.h needs to know about refused rows. Calls block. Owner: one thread.
#pragma once

#include "base/result.h"
#include "connection/connection.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

struct pg_conn;
struct pg_result;

namespace weir::target {

class PostgresClient {
  public:
    using Texts = std::vector<std::string>;

    PostgresClient() = default;
    PostgresClient(const PostgresClient&) = delete;
    PostgresClient& operator=(const PostgresClient&) = delete;
    ~PostgresClient();

    Status connect(const connection::Connection& to, bool replicates = false);
    // These return all cells of the result, row by row.
    Result<Texts> run(const std::string& text, const Texts& parameters = {});
    Result<Texts> run_script(const std::string& statements);
    Status execute(const std::string& text, const Texts& parameters = {});  // run(), without its result

    // COPY ... FROM STDIN: run() it, send() its text, then end_copy(), which also reports a failure to send.
    void send(std::string_view text);
    Status end_copy();
    Status flush();  // what was sent

    // COPY ... TO STDOUT, and replication: the next line or message, valid until the next call. Empty: none came in
    // time; -1 waits without end. nullopt: the COPY has ended.
    Result<std::optional<std::string_view>> receive(int timeout_ms);

  private:
    Result<Texts> finish(pg_result* result);
    Error failure(const pg_result* result) const;

    pg_conn* link_ = nullptr;
    char* received_ = nullptr;
};

}  // namespace weir::target

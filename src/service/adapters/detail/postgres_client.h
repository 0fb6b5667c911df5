// A connection to PostgreSQL. It keeps nothing in a shared session, so a pooler may give each transaction another one.
// Errors say what target.h needs to know about refused rows.
//
// Calls block for as long as the server works on the statement. After ten seconds of silence the client checks that
// (postgres_probe.h). If no answer will come, this call and all later ones fail with `io`. Owner: one thread.
#pragma once

#include "base/result.h"
#include "connection/connection.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

struct pg_conn;
struct pg_result;

namespace weir::adapters {

class PostgresClient {
  public:
    using Texts = std::vector<std::string>;

    PostgresClient() = default;
    PostgresClient(const PostgresClient&) = delete;
    PostgresClient& operator=(const PostgresClient&) = delete;
    ~PostgresClient();

    Status connect(const connection::Connection& to, bool replicates = false);
    void reconnect();  // not for replication. If it fails, later calls return its error
    // The process id that the login has reported. A pooler, and some proxies, make one up.
    int announced_backend() const;
    // These return all cells of the result, row by row.
    Result<Texts> run(const std::string& text, const Texts& parameters = {});
    Result<Texts> run_script(const std::string& statements);
    Status execute(const std::string& text, const Texts& parameters = {});    // run(), without its result
    bool has_broken_unique_index() const { return error_state_ == "23505"; }  // with the last error
    void forget_error() { error_state_.clear(); }

    // COPY ... FROM STDIN: run() it, send() its text, then end_copy(), which also reports a failure to send.
    void send(std::string_view text);
    Status end_copy();
    Status flush();  // what was sent

    // COPY ... TO STDOUT, and replication: the next line or message, valid until the next call. Empty: none came in
    // time; -1 waits for one. nullopt: the COPY has ended. The waits add up to a silence, so the caller must ask a
    // quiet replication for replies.
    Result<std::optional<std::string_view>> receive(int timeout_ms);
    std::int64_t silent_ms() const { return silent_ms_; }  // spent waiting since bytes last came or went

  private:
    enum class Copy : std::uint8_t { none, in, out };  // replication counts as `out`

    Status begin_statement(const std::string& text);
    Result<bool> wait_for_socket(short events, int timeout_ms);
    Result<Texts> await_results();
    Result<Texts> finish(pg_result* result);
    Error failure(const pg_result* result);

    pg_conn* link_ = nullptr;
    char* received_ = nullptr;
    connection::Connection to_;
    std::string statement_;                          // the beginning of the last one
    std::string error_state_;                        // the SQLSTATE of the last error
    std::int64_t sent_bytes_ = 0;                    // for that statement
    std::int64_t silent_ms_ = 0, probed_at_ms_ = 0;  // the second is silent_ms_ at the last probe
    Copy copy_ = Copy::none;
    Status usable_;
};

}  // namespace weir::adapters

#include "adapters/detail/postgres_client.h"

#include "adapters/detail/postgres_probe.h"
#include "base/utf8.h"
#include "os/client_library.h"
#include "os/clock.h"

#include <algorithm>
#include <array>
#include <libpq-fe.h>
#include <poll.h>
#include <utility>

namespace weir::adapters {
namespace {

constexpr std::int64_t probe_every_ms = 10'000;
constexpr int answer_in_flight_ms = 2'000;  // the server may have answered just before the probe
// On a slow link the server waits for its client while our bytes are still in the buffers of kernels and relays.
constexpr std::int64_t slow_link_bytes_per_ms = 32, buffered_bytes_max = 4 << 20;
constexpr std::size_t probed_statement_bytes = 400;

bool is_copy_status(ExecStatusType status) {
    return status == PGRES_COPY_IN || status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH;
}

// By PostgreSQL's manual, appendix A.
Errc errc_of_sqlstate(std::string_view state, bool names_constraint) {
    if (state == "23503" || state == "23001") return Errc::not_found;  // a foreign key
    // No partition for the row; a policy, or a missing right.
    if ((state == "23514" && !names_constraint) || state == "42501") return Errc::forbidden;
    // Data and constraint errors; two rows for one key; a key that is too long for its index.
    if (state.starts_with("22") || state.starts_with("23") || state == "21000" || state == "54000")
        return Errc::invalid_argument;
    // The connection, the transaction, the statement or the server. Triggers can raise all other states.
    constexpr auto never_of_rows =
        std::to_array<std::string_view>({"", "08", "0A", "25", "40", "42", "53", "55", "57", "58", "XX"});
    return std::ranges::count(never_of_rows, state.substr(0, 2)) > 0 ? Errc::io : Errc::forbidden;
}

}  // namespace

PostgresClient::~PostgresClient() {
    if (received_ != nullptr) CLIENT(PQfreemem)(received_);
    if (link_ != nullptr) CLIENT(PQfinish)(link_);
}

Status PostgresClient::connect(const connection::Connection& to, bool replicates) {
    TRY(os::load_client("libpq.so.5", "libpq5"));
    to_ = to;
    link_ = TRY(connect_to_postgres(to, replicates));
    if (CLIENT(PQstatus)(link_) != CONNECTION_OK || CLIENT(PQsetnonblocking)(link_, 1) != 0) {
        Error error = failure(nullptr);
        // libpq has no codes for the errors of connecting.
        const bool concerns_tls = std::string_view(CLIENT(PQerrorMessage)(link_)).find("SSL") != std::string_view::npos;
        if (concerns_tls && requires_tls_by_default(to))
            error.detail +=
                ". Without TLS, the login and the rows would travel in clear text. If the server lacks TLS, switch it "
                "on there, or write ?sslmode=disable in the URL if you trust the network";
        return error;
    }
    const auto ignore_notice = [](void*, const char*) {};
    CLIENT(PQsetNoticeProcessor)(link_, ignore_notice, nullptr);
    if (replicates) return {};
    // PgBouncer would pass a name from the login on to clients that have none. So only a session of our own gets one.
    (void)run_script(
        concat("SELECT set_config('application_name', 'weir', false) WHERE pg_backend_pid() = ", announced_backend()));
    return {};
}

void PostgresClient::reconnect() {
    if (link_ != nullptr) CLIENT(PQfinish)(std::exchange(link_, nullptr));
    copy_ = Copy::none;
    silent_ms_ = probed_at_ms_ = 0;
    usable_ = {};
    usable_ = connect(connection::Connection(to_));
    if (!usable_) usable_ = Error{Errc::io, usable_.error().detail};  // no row is at fault
}

int PostgresClient::announced_backend() const {
    return CLIENT(PQbackendPID)(link_);
}

Result<PostgresClient::Texts> PostgresClient::run(const std::string& text, const Texts& parameters) {
    TRY(begin_statement(text));
    std::vector<const char*> values;
    values.reserve(parameters.size());
    for (const std::string& value : parameters) {
        values.push_back(value.c_str());
        sent_bytes_ += std::ssize(value);
    }
    if (CLIENT(PQsendQueryParams)(link_, text.c_str(), static_cast<int>(values.size()), nullptr, values.data(), nullptr,
                                  nullptr, 0) == 0)
        return failure(nullptr);
    return await_results();
}

Status PostgresClient::execute(const std::string& text, const Texts& parameters) {
    TRY(run(text, parameters));
    return {};
}

Result<PostgresClient::Texts> PostgresClient::run_script(const std::string& statements) {
    TRY(begin_statement(statements));
    if (CLIENT(PQsendQuery)(link_, statements.c_str()) == 0) return failure(nullptr);
    return await_results();
}

// Ends a COPY that the caller has left after an error.
Status PostgresClient::begin_statement(const std::string& text) {
    TRY(Status(usable_));
    if (copy_ == Copy::in) {
        CLIENT(PQputCopyEnd)(link_, "the client gave up");
        (void)await_results();
    }
    while (copy_ == Copy::out && receive(-1)) {
    }
    statement_ = cut_utf8(text, probed_statement_bytes);
    sent_bytes_ = std::ssize(text);
    return usable_;
}

void PostgresClient::send(std::string_view text) {
    if (!usable_) return;
    if (copy_ == Copy::in) sent_bytes_ += std::ssize(text);
    CLIENT(PQputCopyData)(link_, text.data(), static_cast<int>(text.size()));
    (void)flush();  // or libpq's buffer would grow without a limit
}

Status PostgresClient::end_copy() {
    TRY(Status(usable_));
    CLIENT(PQputCopyEnd)(link_, nullptr);
    TRY(await_results());
    return {};
}

Status PostgresClient::flush() {
    TRY(Status(usable_));
    while (const int left = CLIENT(PQflush)(link_)) {
        if (left < 0) return failure(nullptr);
        TRY(wait_for_socket(POLLIN | POLLOUT, -1));
    }
    return {};
}

Result<std::optional<std::string_view>> PostgresClient::receive(int timeout_ms) {
    TRY(Status(usable_));
    if (received_ != nullptr) CLIENT(PQfreemem)(std::exchange(received_, nullptr));
    int size = 0;
    while ((size = CLIENT(PQgetCopyData)(link_, &received_, 1)) == 0)
        if (!TRY(wait_for_socket(POLLIN, timeout_ms)) && timeout_ms >= 0) break;
    if (size >= 0) return std::optional(std::string_view(received_, static_cast<std::size_t>(size)));
    if (size != -1) return failure(nullptr);
    TRY(await_results());
    return std::optional<std::string_view>();
}

// Reads what has come, and returns whether the socket was ready. With -1 it waits until the next probe at most.
Result<bool> PostgresClient::wait_for_socket(short events, int timeout_ms) {
    pollfd socket{CLIENT(PQsocket)(link_), events, 0};
    if (socket.fd < 0) return failure(nullptr);
    const std::int64_t probe_at_ms =
        std::max(probed_at_ms_, std::min(sent_bytes_, buffered_bytes_max) / slow_link_bytes_per_ms) + probe_every_ms;
    const int until_probe_ms = static_cast<int>(std::max<std::int64_t>(probe_at_ms - silent_ms_, 0));
    const std::int64_t began_us = os::RealClock().monotonic_us();
    bool is_ready = ::poll(&socket, 1, timeout_ms < 0 ? until_probe_ms : timeout_ms) > 0;
    silent_ms_ += (os::RealClock().monotonic_us() - began_us) / 1000;
    if (!is_ready && silent_ms_ < probe_at_ms) return false;
    if (!is_ready) {
        probed_at_ms_ = silent_ms_;
        if (postgres_may_answer(to_, link_, statement_)) return false;
        is_ready = ::poll(&socket, 1, answer_in_flight_ms) > 0;
    }
    if (!is_ready) {
        usable_ = Error{Errc::io,
                        "PostgreSQL: the connection has gone silent. Check the network, and any proxy or pooler in "
                        "front of the server"};
        return usable_.error();
    }
    silent_ms_ = probed_at_ms_ = 0;
    if (CLIENT(PQconsumeInput)(link_) == 0) return failure(nullptr);
    return true;
}

// Returns the first error, or else the last result. A COPY returns when it has begun.
Result<PostgresClient::Texts> PostgresClient::await_results() {
    copy_ = Copy::none;
    Status connected = flush();
    Result<Texts> outcome = Texts();
    while (connected && copy_ == Copy::none) {
        if (CLIENT(PQisBusy)(link_) != 0) {
            if (const Result<bool> waited = wait_for_socket(POLLIN, -1); !waited) connected = waited.error();
            continue;
        }
        PGresult* const result = CLIENT(PQgetResult)(link_);
        if (result == nullptr) break;
        const ExecStatusType status = CLIENT(PQresultStatus)(result);
        if (is_copy_status(status)) copy_ = status == PGRES_COPY_IN ? Copy::in : Copy::out;
        Result<Texts> next = finish(result);
        if (outcome) outcome = std::move(next);
    }
    // A server that ends the session says why before it closes the socket.
    if (outcome && !connected) return connected.error();
    return outcome;
}

Result<PostgresClient::Texts> PostgresClient::finish(PGresult* result) {
    const ExecStatusType status = CLIENT(PQresultStatus)(result);
    Result<Texts> outcome = Texts();
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK && !is_copy_status(status)) outcome = failure(result);
    for (int row = 0; status == PGRES_TUPLES_OK && row < CLIENT(PQntuples)(result); row++)
        for (int column = 0; column < CLIENT(PQnfields)(result); column++)
            outcome.value().emplace_back(CLIENT(PQgetvalue)(result, row, column));
    CLIENT(PQclear)(result);
    return outcome;
}

Error PostgresClient::failure(const PGresult* result) {
    const auto field = [result](int code) {
        const char* const text = CLIENT(PQresultErrorField)(result, code);
        return std::string(text != nullptr ? text : "");
    };
    std::string message = field(PG_DIAG_MESSAGE_PRIMARY);
    if (message.empty()) message = CLIENT(PQerrorMessage)(link_);
    error_state_ = field(PG_DIAG_SQLSTATE);
    return {errc_of_sqlstate(error_state_, !field(PG_DIAG_CONSTRAINT_NAME).empty()),
            "PostgreSQL: " + message.substr(0, message.find('\n'))};
}

}  // namespace weir::adapters

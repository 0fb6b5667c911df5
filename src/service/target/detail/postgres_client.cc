#include "target/detail/postgres_client.h"

#include "target/detail/client_library.h"

#include <algorithm>
#include <array>
#include <libpq-fe.h>
#include <poll.h>
#include <utility>

namespace weir::target {
namespace {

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
    TRY(load_client("libpq.so.5", "libpq5"));
    // What the URL says overrides what stands before it. Empty values are ignored.
    const std::vector<std::pair<const char*, const char*>> options{{"connect_timeout", "10"},
                                                                   {"keepalives_idle", "10"},
                                                                   {"keepalives_interval", "5"},
                                                                   {"tcp_user_timeout", "30000"},
                                                                   {"sslrootcert", to.ca_file.c_str()},
                                                                   {"sslmode", to.ca_file.empty() ? "" : "verify-full"},
                                                                   {"dbname", to.url.c_str()},
                                                                   {"password", to.secret.c_str()},
                                                                   {"replication", replicates ? "database" : ""},
                                                                   {"application_name", "weir"},
                                                                   {"client_encoding", "UTF8"},
                                                                   {nullptr, nullptr}};
    std::vector<const char*> names, values;
    for (const auto& [name, value] : options) {
        names.push_back(name);
        values.push_back(value);
    }
    link_ = CLIENT(PQconnectdbParams)(names.data(), values.data(), 1);
    if (CLIENT(PQstatus)(link_) != CONNECTION_OK) return failure(nullptr);
    const auto ignore_notice = [](void*, const char*) {};
    CLIENT(PQsetNoticeProcessor)(link_, ignore_notice, nullptr);
    return {};
}

Result<PostgresClient::Texts> PostgresClient::run(const std::string& text, const Texts& parameters) {
    std::vector<const char*> values(parameters.size());
    std::ranges::transform(parameters, values.begin(), [](const std::string& value) { return value.c_str(); });
    return finish(CLIENT(PQexecParams)(link_, text.c_str(), static_cast<int>(values.size()), nullptr, values.data(),
                                       nullptr, nullptr, 0));
}

Status PostgresClient::execute(const std::string& text, const Texts& parameters) {
    TRY(run(text, parameters));
    return {};
}

Result<PostgresClient::Texts> PostgresClient::run_script(const std::string& statements) {
    return finish(CLIENT(PQexec)(link_, statements.c_str()));
}

void PostgresClient::send(std::string_view text) {
    CLIENT(PQputCopyData)(link_, text.data(), static_cast<int>(text.size()));
}

Status PostgresClient::end_copy() {
    CLIENT(PQputCopyEnd)(link_, nullptr);
    const Result<Texts> ended = finish(CLIENT(PQgetResult)(link_));
    CLIENT(PQclear)(CLIENT(PQgetResult)(link_));
    return ended ? Status() : ended.error();
}

Status PostgresClient::flush() {
    return CLIENT(PQflush)(link_) == 0 ? Status() : failure(nullptr);
}

Result<std::optional<std::string_view>> PostgresClient::receive(int timeout_ms) {
    if (received_ != nullptr) CLIENT(PQfreemem)(std::exchange(received_, nullptr));
    int size = 0;
    while ((size = CLIENT(PQgetCopyData)(link_, &received_, timeout_ms < 0 ? 0 : 1)) == 0) {
        pollfd socket{CLIENT(PQsocket)(link_), POLLIN, 0};
        if (::poll(&socket, 1, timeout_ms) <= 0) break;
        if (CLIENT(PQconsumeInput)(link_) == 0) return failure(nullptr);
    }
    if (size >= 0) return std::optional(std::string_view(received_, static_cast<std::size_t>(size)));
    if (size != -1) return failure(nullptr);
    TRY(finish(CLIENT(PQgetResult)(link_)));
    return std::optional<std::string_view>();
}

Result<PostgresClient::Texts> PostgresClient::finish(PGresult* result) {
    const ExecStatusType status = CLIENT(PQresultStatus)(result);
    Result<Texts> outcome = Texts();
    const bool copies = status == PGRES_COPY_IN || status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH;
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK && !copies) outcome = failure(result);
    for (int row = 0; status == PGRES_TUPLES_OK && row < CLIENT(PQntuples)(result); row++)
        for (int column = 0; column < CLIENT(PQnfields)(result); column++)
            outcome.value().emplace_back(CLIENT(PQgetvalue)(result, row, column));
    CLIENT(PQclear)(result);
    return outcome;
}

Error PostgresClient::failure(const PGresult* result) const {
    const auto field = [result](int code) {
        const char* const text = CLIENT(PQresultErrorField)(result, code);
        return std::string(text != nullptr ? text : "");
    };
    std::string message = field(PG_DIAG_MESSAGE_PRIMARY);
    if (message.empty()) message = CLIENT(PQerrorMessage)(link_);
    return {errc_of_sqlstate(field(PG_DIAG_SQLSTATE), !field(PG_DIAG_CONSTRAINT_NAME).empty()),
            "PostgreSQL: " + message.substr(0, message.find('\n'))};
}

}  // namespace weir::target

#include "adapters/detail/postgres_probe.h"

#include "adapters/detail/client_library.h"

#include <array>
#include <initializer_list>
#include <libpq-fe.h>
#include <memory>
#include <poll.h>
#include <utility>
#include <vector>

namespace weir::adapters {
namespace {

constexpr int probe_answer_ms_max = 5'000;

// A pooler gives its clients made-up process ids, so the statement's text also counts. A session that is idle, or that
// cannot read or write its socket, waits for its `Client`. A WAL sender's main loop calls that `Activity`.
constexpr const char* select_working_session = R"sql(
SELECT FROM pg_stat_activity WHERE usename = session_user AND coalesce(wait_event_type, '') NOT IN ('Client', 'Activity')
  AND CASE WHEN $1::int IN (SELECT pid FROM pg_stat_activity) THEN pid = $1::int
           ELSE left(query, 100) = left($2, 100) END)sql";

// The arguments of PQconnectdbParams(). Later options override earlier ones, and empty values are ignored.
struct ConnectOptions {
    using Option = std::pair<const char*, const char*>;

    ConnectOptions(const connection::Connection& to, std::initializer_list<Option> more) {
        add({{"connect_timeout", "10"},
             {"keepalives_idle", "10"},
             {"keepalives_interval", "5"},
             {"tcp_user_timeout", "30000"},
             {"sslrootcert", to.ca_file.c_str()},
             {"sslmode", to.ca_file.empty() ? "" : "verify-full"},
             {"dbname", to.url.c_str()},
             {"password", to.secret.c_str()},
             {"application_name", "weir"},
             {"client_encoding", "UTF8"}});
        add(more);
        add({{nullptr, nullptr}});
    }
    void add(std::initializer_list<Option> options) {
        for (const Option& option : options) {
            names.push_back(option.first);
            values.push_back(option.second);
        }
    }

    std::vector<const char*> names, values;
};

}  // namespace

pg_conn* connect_to_postgres(const connection::Connection& to, bool replicates) {
    const ConnectOptions options(to, {{"replication", replicates ? "database" : ""}});
    return CLIENT(PQconnectdbParams)(options.names.data(), options.values.data(), 1);
}

bool postgres_may_answer(const connection::Connection& to, const pg_conn* silent, const std::string& statement) {
    // The URL may name several servers.
    const ConnectOptions options(
        to,
        {{"host", CLIENT(PQhost)(silent)}, {"hostaddr", CLIENT(PQhostaddr)(silent)}, {"port", CLIENT(PQport)(silent)}});
    if (CLIENT(PQpingParams)(options.names.data(), options.values.data(), 1) == PQPING_NO_RESPONSE) return false;
    const std::unique_ptr<PGconn, void (*)(PGconn*)> probe(
        CLIENT(PQconnectdbParams)(options.names.data(), options.values.data(), 1), CLIENT(PQfinish));
    const std::string backend = std::to_string(CLIENT(PQbackendPID)(silent));
    const std::array values{backend.c_str(), statement.c_str()};
    if (CLIENT(PQsendQueryParams)(probe.get(), select_working_session, static_cast<int>(values.size()), nullptr,
                                  values.data(), nullptr, nullptr, 0) == 0)
        return true;
    while (CLIENT(PQisBusy)(probe.get()) != 0) {
        pollfd socket{CLIENT(PQsocket)(probe.get()), POLLIN, 0};
        if (::poll(&socket, 1, probe_answer_ms_max) <= 0 || CLIENT(PQconsumeInput)(probe.get()) == 0) return true;
    }
    const std::unique_ptr<PGresult, void (*)(PGresult*)> found(CLIENT(PQgetResult)(probe.get()), CLIENT(PQclear));
    return CLIENT(PQresultStatus)(found.get()) != PGRES_TUPLES_OK || CLIENT(PQntuples)(found.get()) > 0;
}

}  // namespace weir::adapters

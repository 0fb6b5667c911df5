#include "adapters/detail/postgres_probe.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/text.h"
#include "connection/environment.h"
#include "connection/request.h"
#include "os/address.h"
#include "os/client_library.h"
#include "tls/system_bundle.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <libpq-fe.h>
#include <memory>
#include <poll.h>
#include <unistd.h>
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

// Whether the URL, the environment or libpq's default file in the home folder says which certificates to trust.
bool names_root_certificates(const connection::Connection& to) {
    if (to.is_requested()) return false;
    const std::string home = connection::process_variable("HOME");
    return !to.parts.option("sslrootcert").empty() || !to.parts.option("service").empty() ||
           !connection::process_variable("PGSSLROOTCERT").empty() ||
           !connection::process_variable("PGSERVICE").empty() ||
           ::access((home + "/.postgresql/root.crt").c_str(), F_OK) == 0;
}

// libpq knows sslrootcert=system only from version 16 on, and never uses the system's certificates without it.
bool needs_default_certificates(const connection::Connection& to) {
    return to.parts.option("sslrootcert") == "system" ||
           (to.parts.option("sslmode") == "verify-full" && !names_root_certificates(to));
}

// Whether a list such as "a:5432,[::1],/run/postgresql" has only sockets and loopback addresses.
bool has_only_local_hosts(std::string_view hosts) {
    for (std::size_t at = 0, end = 0; at < hosts.size(); at = end + 1) {
        end = std::min(hosts.find(',', at), hosts.size());
        const std::string_view host = hosts.substr(at, end - at);
        // Without a name, libpq uses its default socket. The name of an abstract socket begins with @.
        if (host.empty() || host[0] == '/' || host[0] == '@' || os::is_loopback(host)) continue;
        if (host[0] == ':' && is_digits(host.substr(1))) continue;
        const Result<os::HostPort> server = connection::server_in(host, 5432);
        if (!server || !os::is_loopback(server.value().host)) return false;
    }
    return true;
}

// The arguments of PQconnectdbParams(). Later options override earlier ones, and empty values are ignored.
class ConnectOptions {
  public:
    using Option = std::pair<const char*, std::string>;

    ConnectOptions(const connection::Connection& to, std::initializer_list<Option> more)
        : expands_url_(to.is_requested() ? 0 : 1) {
        add({{"connect_timeout", "10"},
             {"keepalives_idle", "10"},
             {"keepalives_interval", "5"},
             {"tcp_user_timeout", "30000"},
             {"sslrootcert", to.ca_file},
             {"sslmode", to.ca_file.empty() ? "" : "verify-full"}});
        if (requires_tls_by_default(to)) add({{"sslmode", "require"}});
        if (to.is_requested())
            add_requested(to.parts);
        else
            add({{"dbname", to.url}});
        // Anybody can get a certificate from a public authority, so these count only together with the host's name.
        if (needs_default_certificates(to))
            add({{"sslrootcert", to.ca_file.empty() ? tls::system_bundle_file() : to.ca_file},
                 {"sslmode", "verify-full"}});
        add({{"password", to.secret}, {"client_encoding", "UTF8"}});
        add(more);
    }

    // `function`: PQconnectdbParams or PQpingParams.
    auto call(auto function) const {
        std::vector<const char*> names, values;
        for (const Option& option : options_) {
            names.push_back(option.first);
            values.push_back(option.second.c_str());
        }
        names.push_back(nullptr);
        values.push_back(nullptr);
        return function(names.data(), values.data(), expands_url_);
    }

  private:
    void add(std::initializer_list<Option> options) { options_.insert(options_.end(), options); }

    // For a connection created through the API, libpq gets the parsed parts instead of the URL, so it cannot interpret
    // the URL differently from our checks. It also must not use the password file or client certificate of the OS user
    // that runs this server.
    void add_requested(const connection::Url& url) {
        const char* const no_file = "/dev/null/none";
        add({{"user", url.user},
             {"dbname", url.path.empty() ? "" : percent_decoded(url.path.substr(1))},
             {"passfile", no_file},
             {"sslcert", no_file},
             {"sslkey", no_file},
             {"gssencmode", "disable"}});
        for (const char* name : {"sslmode", "channel_binding", "connect_timeout", "target_session_attrs"})
            add({{name, url.option(name)}});
    }

    const int expands_url_;
    std::vector<Option> options_;
};

// Parallel lists with one item for each allowed address. Given `hostaddr`, libpq does no DNS lookup, and uses `host`
// only for TLS.
struct CheckedHosts {
    std::vector<std::string> hosts, addresses, ports;
};

Result<CheckedHosts> checked_postgres_hosts(const connection::Connection& to) {
    CheckedHosts checked;
    if (!to.is_requested()) return checked;
    std::string why_not;
    for (const os::HostPort& server : TRY(connection::servers_of(to))) {
        const auto found = connection::checked_addresses(to.outbound, server);
        if (!found) {
            why_not = found.error().detail;
            continue;
        }
        for (const os::SocketAddress& address : found.value()) {
            checked.hosts.push_back(server.host);
            checked.addresses.push_back(address.host_port().host);
            checked.ports.push_back(std::to_string(server.port));
        }
    }
    if (checked.hosts.empty()) return Error{Errc::io, "PostgreSQL: " + why_not};
    return checked;
}

}  // namespace

bool requires_tls_by_default(const connection::Connection& to) {
    // Our mode would override that of PGSSLMODE or of a service file, which may be stricter.
    if (!to.ca_file.empty() || !to.parts.option("sslmode").empty() || !to.parts.option("service").empty() ||
        !connection::process_variable("PGSSLMODE").empty() || !connection::process_variable("PGSERVICE").empty() ||
        needs_default_certificates(to))
        return false;
    std::string hosts = to.parts.option("host"), addresses = to.parts.option("hostaddr");
    if (hosts.empty()) hosts = percent_decoded(to.parts.hosts);
    if (hosts.empty() || hosts[0] == ':') hosts += ',' + connection::process_variable("PGHOST");
    if (addresses.empty()) addresses = connection::process_variable("PGHOSTADDR");
    return !has_only_local_hosts(hosts) || !has_only_local_hosts(addresses);
}

Result<pg_conn*> connect_to_postgres(const connection::Connection& to, bool replicates) {
    const CheckedHosts checked = TRY(checked_postgres_hosts(to));
    const ConnectOptions options(to, {{"replication", replicates ? "database" : ""},
                                      {"host", join_with(checked.hosts, ",")},
                                      {"hostaddr", join_with(checked.addresses, ",")},
                                      {"port", join_with(checked.ports, ",")}});
    return options.call(CLIENT(PQconnectdbParams));
}

bool postgres_may_answer(const connection::Connection& to, const pg_conn* silent, const std::string& statement) {
    // The URL may name several servers.
    const ConnectOptions options(
        to,
        {{"host", CLIENT(PQhost)(silent)}, {"hostaddr", CLIENT(PQhostaddr)(silent)}, {"port", CLIENT(PQport)(silent)}});
    if (options.call(CLIENT(PQpingParams)) == PQPING_NO_RESPONSE) return false;
    const std::unique_ptr<PGconn, void (*)(PGconn*)> probe(options.call(CLIENT(PQconnectdbParams)), CLIENT(PQfinish));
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

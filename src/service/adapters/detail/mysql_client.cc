#include "adapters/detail/mysql_client.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "os/address.h"
#include "os/client_library.h"
#include "tls/system_bundle.h"

#include <array>
#include <memory>
#include <mysql.h>
#include <poll.h>

namespace weir::adapters::mysql {
namespace {

constexpr unsigned connect_timeout_s = 10, silence_timeout_s = 60, default_port = 3306;

// The login methods that any server may use. Only a server with a verified certificate may also ask for the password in
// clear text.
constexpr const char* hashing_logins = "mysql_native_password,caching_sha2_password,sha256_password,client_ed25519";

// Global settings, init_connect and proxies can all change a new session. These come first, because they decide how the
// later statements and their results are read. With MariaDB's EMPTY_STRING_IS_NULL, '' would not be a valid mode.
constexpr const char* first_settings =
    "SET NAMES utf8mb4, SESSION sql_mode = 0, sql_select_limit = 18446744073709551615, sql_big_selects = 1";

struct SessionSetting {
    std::string_view name, value;  // as SHOW VARIABLES has them
    bool changes_rows = true;      // otherwise it is a limit or a detail, which the server may overrule
};

// A server skips the variables that it does not have.
constexpr auto session_settings = std::to_array<SessionSetting>({
    {"character_set_client", "utf8mb4"},
    {"character_set_connection", "utf8mb4"},
    {"character_set_results", "utf8mb4"},
    {"time_zone", "+00:00"},
    {"sql_mode", ""},
    {"sql_quote_show_create", "ON"},
    // Each SELECT needs a new snapshot, so no transaction may stay open and no result may come from a cache.
    {"autocommit", "ON"},
    {"completion_type", "NO_CHAIN"},
    {"query_cache_type", "OFF", false},
    {"transaction_isolation", "REPEATABLE-READ"},
    {"tx_isolation", "REPEATABLE-READ"},
    {"skip_replication", "OFF"},  // MariaDB would not send the events that are marked with it
    {"show_gipk_in_create_table_and_information_schema", "ON", false},
    {"max_execution_time", "0", false},
    {"max_statement_time", "0", false},
    {"lock_wait_timeout", "2", false},  // keeps a migration of one table from delaying the other tables
    {"net_write_timeout", "3600", false},
    {"wait_timeout", "28800", false},
});

}  // namespace

std::string quoted_name(std::string_view name) {
    return in_sql_quotes(name, '`');
}

std::string quoted_text(std::string_view text) {
    std::string quoted = "'";
    for (const char c : text)
        quoted.append(c == '\'' || c == '\\' ? 2 : 1, c);
    return quoted + '\'';
}

Client::~Client() {
    if (link_ != nullptr) CLIENT(mysql_close)(link_);
}

Status Client::connect(const connection::Connection& to) {
    CHECK(link_ == nullptr);
    if (to.kind != connection::Kind::mysql) return Error{Errc::io, "the connection no longer leads to MySQL"};
    TRY(os::load_client("libmariadb.so.3", "libmariadb3"));
    link_ = CLIENT(mysql_init)(nullptr);
    if (link_ == nullptr) return Error{Errc::io, "there is no memory for a connection to MySQL"};
    const auto set = [this](mysql_option option, const void* value) { CLIENT(mysql_options)(link_, option, value); };
    const std::string tls = to.parts.option("tls");
    const my_bool verifies = tls == "true" || (tls.empty() && !to.ca_file.empty()) ? 1 : 0;
    const bool needs_tls = verifies != 0 || tls == "unverified";
    const my_bool encrypts = tls != "false" ? 1 : 0;  // without `verifies`, only if the server offers it
    const unsigned tcp = MYSQL_PROTOCOL_TCP, off = 0;
    set(MYSQL_OPT_PROTOCOL, &tcp);
    set(MYSQL_OPT_LOCAL_INFILE, &off);  // or the server could ask for any file of this machine
    set(MYSQL_OPT_CONNECT_TIMEOUT, &connect_timeout_s);
    set(MYSQL_OPT_READ_TIMEOUT, &silence_timeout_s);
    set(MYSQL_OPT_WRITE_TIMEOUT, &silence_timeout_s);
    set(MYSQL_SET_CHARSET_NAME, "utf8mb4");
    set(MYSQL_OPT_SSL_ENFORCE, &encrypts);
    set(MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verifies);
    set(MARIADB_OPT_RESTRICTED_AUTH, concat(hashing_logins, verifies != 0 ? ",mysql_clear_password" : "").c_str());
    const std::string trusted = to.ca_file.empty() ? weir::tls::system_bundle() : to.ca_file;
    if (verifies != 0 && !trusted.empty()) set(MYSQL_OPT_SSL_CA, trusted.c_str());
    std::string host = to.parts.hosts;
    unsigned port = default_port;
    if (const std::size_t colon = host.rfind(':'); colon != std::string::npos && !host.ends_with(']')) {
        port = number_from<std::uint16_t>(std::string_view(host).substr(colon + 1)).value_or(0);
        if (port == 0) return Error{Errc::io, "the port in its URL must be a number from 1 to 65535"};
        host.resize(colon);
    }
    constexpr unsigned tls_failure = 2026;  // CR_SSL_CONNECTION_ERROR
    std::erase_if(host, [](char c) { return c == '[' || c == ']'; });
    if (CLIENT(mysql_real_connect)(link_, host.c_str(), to.parts.user.c_str(), to.secret.c_str(), nullptr, port,
                                   nullptr, 0) == nullptr)
        return make_error(Errc::io, failure().detail,
                          !needs_tls && CLIENT(mysql_errno)(link_) == tls_failure
                              ? ". To connect without TLS, add ?tls=false to the URL"
                              : "");
    const bool takes_clear_text = tls == "false" || (!needs_tls && os::is_loopback(host));
    if (!takes_clear_text && CLIENT(mysql_get_ssl_cipher)(link_) == nullptr)
        return Error{Errc::io,
                     "MySQL does not offer TLS, so its rows would travel in clear text. Switch TLS on there, or write "
                     "?tls=false in the URL if you trust the network"};
    return prepare_session();
}

Result<std::map<std::string, std::string>> Client::session_variables() {
    std::vector<std::string> names;
    names.reserve(session_settings.size());
    for (const SessionSetting& setting : session_settings)
        names.push_back(quoted_text(setting.name));
    std::map<std::string, std::string> values;
    for (std::vector<std::string>& row :
         TRY(run(concat("SHOW SESSION VARIABLES WHERE Variable_name IN (", join_with(names, ", "), ')'))))
        values[row[0]] = std::move(row[1]);
    return values;
}

Status Client::prepare_session() {
    // ProxySQL shares a server's session among its clients, and restores only the settings that it knows. It never
    // shares one that has a user variable, so our settings cannot reach the application.
    TRY(run("SET @weir_session = 1"));
    TRY(run(first_settings));
    TRY(run("COMMIT AND NO CHAIN NO RELEASE"));  // init_connect may have begun a transaction
    std::map<std::string, std::string> values = TRY(session_variables());
    default_zone_ = values["time_zone"];
    std::vector<std::string> assignments;
    for (const auto& [name, value, changes_rows] : session_settings) {
        const auto found = values.find(std::string(name));
        const bool is_number = !value.empty() && is_digit(value[0]);
        if (found != values.end() && found->second != value)
            assignments.push_back(concat(name, " = ", is_number ? std::string(value) : quoted_text(value)));
    }
    if (!assignments.empty()) TRY(run("SET SESSION " + join_with(assignments, ", ")));
    values = TRY(session_variables());
    for (const auto& [name, value, changes_rows] : session_settings)
        if (const auto found = values.find(std::string(name));
            changes_rows && found != values.end() && found->second != value)
            return make_error(Errc::io, "MySQL keeps ", name, " at '", found->second, "', and the source needs '",
                              value,
                              "' to read the right rows. Connect without a proxy, or let it pass SET statements on");
    return {};
}

std::string Client::version() const {
    return CLIENT(mysql_get_server_info)(link_);
}

Error Client::failure() const {
    constexpr unsigned no_database_grant = 1044, no_login = 1045, shuts_down = 1053, no_table_grant = 1142,
                       no_column_grant = 1143, no_global_grant = 1227, no_binlog = 1236, killed = 1927,
                       first_of_client = 2000, first_of_server = 3000;
    const unsigned number = CLIENT(mysql_errno)(link_);
    Errc code = Errc::overloaded;
    constexpr unsigned no_database = 1049, no_table = 1146;
    if (number == no_binlog || number == no_database || number == no_table) code = Errc::not_found;
    if (number == no_database_grant || number == no_login || number == no_table_grant || number == no_column_grant ||
        number == no_global_grant)
        code = Errc::forbidden;
    if (number == 0 || number == shuts_down || number == killed ||
        (number >= first_of_client && number < first_of_server))
        code = Errc::io;
    return make_error(code, "MySQL: ", CLIENT(mysql_error)(link_));
}

Status Client::run(const std::string& text, const std::function<void(const DatabaseRow& row)>& on_row) {
    if (CLIENT(mysql_real_query)(link_, text.data(), text.size()) != 0) return failure();
    const std::unique_ptr<MYSQL_RES, void (*)(MYSQL_RES*)> result(CLIENT(mysql_use_result)(link_),
                                                                  CLIENT(mysql_free_result));
    DatabaseRow row(result ? CLIENT(mysql_num_fields)(result.get()) : 0);
    while (char* const* const cells = result ? CLIENT(mysql_fetch_row)(result.get()) : nullptr) {
        const unsigned long* const sizes = CLIENT(mysql_fetch_lengths)(result.get());
        for (std::size_t c = 0; c < row.size(); c++)
            row[c] =
                cells[c] == nullptr ? DatabaseCell() : DatabaseCell{DatabaseCell::State::text, {cells[c], sizes[c]}};
        on_row(row);
    }
    return CLIENT(mysql_errno)(link_) == 0 ? Status() : failure();
}

Result<Client::Rows> Client::run(const std::string& text) {
    constexpr std::size_t cells_min = 8;  // so that a caller can read any column that it expects
    Rows rows;
    TRY(run(text, [&](const DatabaseRow& row) {
        std::vector<std::string>& cells = rows.emplace_back(std::max(row.size(), cells_min));
        for (std::size_t c = 0; c < row.size(); c++)
            cells[c] = row[c].text;
    }));
    return rows;
}

// The library's own reader of the binlog, mariadb_rpl, cannot start at MySQL's GTIDs.
Status Client::send_command(std::uint8_t command, const std::string& bytes) {
    const int failed = link_->methods->db_command(link_, static_cast<enum_server_command>(command), bytes.data(),
                                                  bytes.size(), 1, nullptr);
    return failed == 0 ? Status() : failure();
}

bool Client::wait_for_bytes(int timeout_ms) const {
    pollfd socket{CLIENT(mysql_get_socket)(link_), POLLIN, 0};
    return ::poll(&socket, 1, timeout_ms) > 0;
}

Result<std::string_view> Client::receive_event() {
    const unsigned long size = CLIENT(mysql_net_read_packet)(link_);
    if (static_cast<std::uint32_t>(size) == UINT32_MAX) return failure();
    const std::string_view packet(reinterpret_cast<const char*>(link_->net.read_pos), size);
    if (packet.size() < 2 || packet[0] != 0)
        return Error{Errc::io, "MySQL has ended its binlog, as when it shuts down"};
    return packet.substr(1);
}

}  // namespace weir::adapters::mysql

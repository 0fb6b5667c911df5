#include "cli/client/connection_add.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "cli/shell/sql_command.h"
#include "connection/connection.h"
#include "server/added_connections.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <string>
#include <system_error>
#include <unistd.h>
#include <vector>

namespace weir::cli {
namespace {

constexpr int connection_looks = 50, connection_look_every_ms = 100, connection_patience_ms = 3'000;

Result<RowSet> select_on(const ServerChoice& node, const std::string& statement) {
    Client client(node);
    client.set_read_timeout_ms(connection_patience_ms);
    const Client::Outcome outcome = client.post("/v1/sql", "application/json", sql_request(statement, {}));
    if (!outcome.ok()) return Error{Errc::io, outcome.problem.detail};
    return parse_sql_answer(outcome.answer.body);
}

// Returns the address that the node has under this name, or nullopt. `name` is valid, so it contains no quote.
Result<std::optional<std::string>> connection_on(const ServerChoice& node, const std::string& name) {
    const RowSet found = TRY(select_on(node, "SELECT address FROM sys.connections WHERE name = '" + name + "'"));
    return found.rows.empty() ? std::nullopt : std::optional(found.rows[0][0].text);
}

// Reads one line, so that Enter ends it on a terminal.
std::string read_connection_url(const Console& console) {
    if (::isatty(STDIN_FILENO) != 0) console.say("Paste the URL, then press Enter:");
    std::string line;
    for (int c = std::getchar(); c != EOF && c != '\n' && line.size() < limits::mib; c = std::getchar())
        line += static_cast<char>(c);
    return std::string(trimmed(line));
}

// Names the nodes that differ from this one. `wanted`: the connection's address, or nullopt if it was removed.
void name_other_nodes(const Console& console, const ServerChoice& server, const std::string& name,
                      const std::optional<std::string>& wanted) {
    const Result<RowSet> nodes = select_on(server, "SELECT name, address FROM sys.nodes ORDER BY name");
    if (!nodes) return console.say("warning: cannot list the nodes: ", printable(nodes.error().detail));
    if (nodes.value().rows.size() < 2) return;
    std::vector<std::string> differing, silent;
    for (const std::vector<Cell>& row : nodes.value().rows) {
        const Result<ServerAddress> address = parse_server(row[1].text);
        ServerChoice node{address ? address.value() : ServerAddress(), server.api_key};
        node.address.trust = server.address.trust;
        const auto has = address ? connection_on(node, name) : address.error();
        if (!has || has.value() != wanted) (has ? differing : silent).push_back(printable(row[0].text));
    }
    if (!differing.empty())
        console.say("These nodes still ", wanted ? "lack" : "have", " it: ", join_with(differing, ", "),
                    ". Run the same command on each.");
    if (!silent.empty()) console.say("These nodes could not be asked: ", join_with(silent, ", "), '.');
    if (differing.empty() && silent.empty()) console.say(wanted ? "All nodes have it." : "No node has it any more.");
}

// Waits until the server has read the change, which takes it up to a second.
Exit confirm_connection(const Console& console, const std::optional<ServerChoice>& named, const std::string& name,
                        const std::optional<std::string>& wanted) {
    if (!named) {
        console.say("A running server applies this within a second, unless its settings have a connection named ", name,
                    ". In a cluster, run the same command on every node. With --server, the command checks both.");
        return Exit::ok;
    }
    const ServerChoice& server = *named;
    for (int look = 0; look < connection_looks; ++look) {
        const auto has = connection_on(server, name);
        if (!has) {
            console.say("A running server applies this within a second. Asking ", server.address.text(),
                        " to confirm it failed: ", printable(has.error().detail));
            return Exit::ok;
        }
        if (has.value() == wanted) {
            name_other_nodes(console, server, name, wanted);
            return Exit::ok;
        }
        (void)is_stopped(-1, connection_look_every_ms);
    }
    return console.fail(Exit::conflict,
                        concat("the server at ", server.address.text(),
                               " has not applied the change. Either --data is not its directory, or its settings have "
                               "a connection named ",
                               name, ", or its log has a warning about it"));
}

// The server at the default address may have another data directory, so it is not asked.
Result<std::optional<ServerChoice>> named_server(const Call& call) {
    if (!names_server(call)) return std::optional<ServerChoice>();
    return std::optional(TRY(call.server()));
}

Result<Exit> run_connection_add(const Call& call, const std::string& name) {
    const std::optional<ServerChoice> server = TRY(named_server(call));
    const std::string file = TRY(server::added_connection_file(call.data_dir(), name));
    std::error_code ignored;
    const bool replaces = std::filesystem::exists(file, ignored);
    if (server && !replaces) {
        if (const auto has = connection_on(*server, name); has && has.value())
            return call.console.fail(
                Exit::conflict, concat("the server at ", server->address.text(), " already has a connection named ",
                                       name, "; change it in the settings, or choose another name"));
    }
    const std::string url = read_connection_url(call.console);
    if (url.empty()) return Error{Errc::invalid_argument, "standard input has no URL"};
    const Result<connection::Connection> added = server::store_added_connection(call.data_dir(), name, url);
    if (!added) return call.console.fail(exit_of(added.error().code), added.error().detail);
    call.console.say(replaces ? "replaced " : "added ", name, ": ", added.value().address());
    if (!replaces) return confirm_connection(call.console, server, name, added.value().address());
    // A server shows only a part of a URL, so it cannot confirm that it has the new one.
    call.console.say("A running server uses it within a second. In a cluster, replace it on every node.");
    return Exit::ok;
}

Result<Exit> run_connection_remove(const Call& call, const std::string& name) {
    const std::optional<ServerChoice> server = TRY(named_server(call));
    std::error_code failed;
    const std::string file = TRY(server::added_connection_file(call.data_dir(), name));
    if (!std::filesystem::remove(file, failed)) {
        if (failed) return call.console.fail(Exit::failed, concat(printable(file), ": ", failed.message()));
        return call.console.fail(exit_of(Errc::not_found),
                                 concat("no connection named ", name, " was added to ", printable(call.data_dir())));
    }
    call.console.say("removed ", name);
    return confirm_connection(call.console, server, name, std::nullopt);
}

}  // namespace

void declare_connection_add(Command& connection) {
    auto& name = connection.keep<std::string>();
    Command& add = connection.add("add", "add a connection, with its URL from standard input", Effect::write);
    Command& remove = connection.add("rm", "remove a connection that `add` has stored", Effect::destroy);
    for (Command* part : {&add, &remove})
        part->with_data_dir().with_server().required("NAME", &name, "name of the connection");
    add.action = [&name](const Call& call) { return run_connection_add(call, name); };
    remove.action = [&name](const Call& call) { return run_connection_remove(call, name); };
}

}  // namespace weir::cli

// `weir connection ls | test NAME`, and the hidden command that a server starts for each sink and source.
#include "base/encodings.h"
#include "base/limits.h"
#include "binder/tokens.h"
#include "cli/client/connection_add.h"
#include "cli/client/rows.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/produce/appended_events.h"
#include "cli/produce/event_input.h"
#include "cli/shell/sql_command.h"
#include "connect/worker.h"
#include "os/process.h"

#include <utility>

namespace weir::cli {
namespace {

// Without a FORMAT, the caller chooses one.
Result<InputOptions> source_options(const connect::FileClauses& clauses, const record::CsvColumns& columns) {
    InputOptions options;
    options.encoding = record::parse_text_encoding(clauses.encoding);
    options.encoding_example =
        concat("ALTER SOURCE ", sql::quoted_if_needed(clauses.source), " ENCODING 'windows-1252'");
    options.each = clauses.each;
    options.columns = columns;
    if (!clauses.format.empty()) set_format(options, TRY(parse_event_format(clauses.format)));
    return options;
}

Status read_source_file(const connect::FileInput& file) {
    constexpr std::int64_t events_max = 10'000;
    InputOptions options = TRY(source_options(file.clauses, file.columns));
    if (file.clauses.format.empty()) set_format(options, event_format_of({file.name}));
    options.tells_layout = false;
    options.sends_bad_rows = true;
    EventInput input = EventInput::of_descriptor(file.descriptor, file.name, options);
    Status read;
    do {
        read = input.read_some();
        // A file that is damaged gives the events before the damage.
        while (const auto batch = TRY(input.take(events_max, limits::mib, false)))
            TRY(file.on_events(batch->body, batch->are_salvaged));
    } while (read && !input.is_at_end());
    for (const auto& [reason, left_out] : input.left_out()) {
        if (reason == bad_row_sent)
            file.on_note(bad_rows_note(left_out));
        else
            file.on_left_out(left_out.count, left_out.why);
    }
    for (const std::string& note : input.take_notes())
        file.on_note(note);
    return read;
}

bool is_source_table(const connect::FileClauses& clauses, const std::string& path) {
    return clauses.format.empty() ? event_format_of({path}) == EventFormat::csv : clauses.format == "csv";
}

Result<connect::AppendedEvents> read_source_lines(const connect::Appended& piece, const connect::FileClauses& clauses,
                                                  const record::CsvColumns& columns) {
    return appended_events(piece, TRY(source_options(clauses, columns)));
}

// Errors are ignored, because the list itself has been printed.
void warn_of_unusable_connections(const Asking& ask) {
    const std::string query = "SELECT name, problem FROM sys.connections WHERE state <> 'ready' ORDER BY name";
    const Client::Outcome outcome = ask.client.post("/v1/sql", "application/json", sql_request(query, {}));
    if (!outcome.ok()) return;
    const Result<RowSet> unusable = parse_sql_answer(outcome.answer.body);
    if (!unusable) return;
    for (const auto& row : unusable.value().rows)
        ask.console.say("warning: ", printable(row[0].text), " cannot be used: ", printable(row[1].text));
}

Exit run_connection_list(const Asking& ask) {
    const Exit listed = run_select(ask, "SELECT name, kind, address FROM sys.connections ORDER BY name");
    if (listed == Exit::ok) warn_of_unusable_connections(ask);
    return listed;
}

Exit run_connection_test(const Asking& ask, const std::string& name) {
    const Client::Outcome answer =
        ask.client.post("/v1/connections/" + percent_encoded(name) + "/test", "application/json", "");
    if (!answer.ok()) return report(ask.console, answer.problem);
    ask.console.write(printable(name + " works: " + string_of(member(parse_or_null(answer.answer.body), "found"))) +
                      '\n');
    return Exit::ok;
}

}  // namespace

void declare_connection(Command& weir) {
    Command& connection = weir.add("connection", "add, list and test connections to other systems");
    connection.help = {
        "set | unset | add | rm | test NAME, or ls",
        "  weir connection set chat                         then paste the webhook's URL\n"
        "  weir connection add chat --data /var/lib/weir    the same for one node\n"
        "  weir connection ls\n"
        "  weir connection test shop_db\n",
        "Sinks, sources and alerts name connections. set needs an admin key, and a host in the setting "
        "outbound.allow.\n"
        "add and rm take any host, and run on each server's machine. Other options need [connections.NAME] in the\n"
        "settings. test says what is wrong: name, network, TLS, password or rights. Exit code 6: it does not work.\n"};
    declare_connection_set(connection);
    declare_connection_add(connection);
    connection.add("ls", "list the server's connections").with_output().asks(run_connection_list);
    Command& test = connection.add("test", "have the server try a connection", Effect::write);
    auto& name = test.keep<std::string>();
    test.required("NAME", &name, "name of the connection");
    test.asks([&](const Asking& ask) { return run_connection_test(ask, name); });
}

void declare_connector_worker(Command& weir) {
    weir.add("connector-worker", "").action = [](const Call&) {
        return static_cast<Exit>(connect::worker_main(
            os::SpawnOptions().socket_number, {read_source_file, is_source_table, read_source_lines, unpack_file}));
    };
}

}  // namespace weir::cli

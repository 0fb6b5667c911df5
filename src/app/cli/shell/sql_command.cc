#include "cli/shell/sql_command.h"

#include "base/limits.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/shell/statement_history.h"
#include "record/json.h"
#include "server/text_file.h"
#include "sql/script.h"
#include "sql/statement.h"

#include <algorithm>
#include <cstdio>
#include <functional>
#include <unistd.h>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::size_t script_bytes_max = 16 * limits::mib;
constexpr std::size_t change_answer_bytes_max = 64 << 10;
// The server's, for a long result. The socket waits longer than the deadline.
constexpr std::int64_t default_deadline_ms = limits::sql_timeout_ms_default + limits::sql_long_result_ms;
constexpr std::int64_t deadline_slack_ms = 20'000;

// Returns the member `notice` of the answer to a change, or nothing.
std::string notice_of(std::string_view document) {
    const Json answer = parse_or_null(document);
    return printable(string_of(member(answer, "notice")));
}

constexpr int terminal_cell_width_max = 80;  // lest one long cell tears the columns beside it apart
// A table is printed in sections of this size, so what a terminal gets by default is one section.
constexpr std::size_t section_rows_max = limits::sql_first_rows;
constexpr std::size_t section_bytes_max = 32 * limits::mib;

// Asks for a result in one of the server's formats, or in its default one if `format` is empty.
using FetchRows = std::function<Client::Outcome(std::string_view format, std::string_view type, const Client::Take&)>;

Client::Outcome print_table(const Console& console, const FetchRows& fetch, bool says_time) {
    AnswerSections sections(section_rows_max, section_bytes_max);
    TableLayout layout;
    layout.line_width_max = console.line_width_max();
    std::int64_t count = 0;
    Result<RowSet> rows = RowSet();
    const auto print = [&](std::string_view section) {
        rows = parse_sql_answer(section);
        if (!rows) return false;
        count += std::ssize(rows.value().rows);
        // A column that is alone runs on, as in psql: EXPLAIN answers in sentences.
        const bool is_cut = console.out_is_terminal && rows.value().names.size() > 1;
        const int cell_width_max = is_cut ? terminal_cell_width_max : 0;
        return console.write(format_table(rows.value(), cell_width_max, layout));
    };
    const auto take = [&](std::string_view piece) { return sections.feed(piece, print); };
    Client::Outcome outcome = fetch("", "application/json", take);
    if (!outcome.ok()) return outcome;
    const std::string last(sections.last());
    if (rows && console.write_error == 0 && print(last)) {
        outcome.answer.warnings = warnings_of(last);
        console.flush();
        if (says_time)
            console.say((rows.value().names.empty() ? "ok" : people_count_of(count, "row")) + " in " +
                        people_duration_ms(rows.value().elapsed_ms));
        if (const std::string notice = last.size() <= change_answer_bytes_max ? notice_of(last) : ""; !notice.empty())
            console.say(notice);
        outcome.answer.truncated = rows.value().truncated;
    }
    if (!rows) {
        outcome.is_weir = false;
        outcome.problem = Problem{Exit::failed, outcome.answer.status, "", rows.error().detail, -1};
    }
    return outcome;
}

// At once: the server gathers what is worth a write, and who reads waits for the first row.
bool print_now(const Console& console, std::string_view text) {
    return console.write(text) && console.flush();
}

// The server's own rows, printed as they come: a result may be larger than the memory.
Client::Outcome print_streamed(const Console& console, const FetchRows& fetch, OutputFormat format) {
    const bool is_csv = format != OutputFormat::ndjson;
    const char* const name = format == OutputFormat::excel ? "excel" : is_csv ? "csv" : "ndjson";
    TerminalText terminal;
    const auto take = [&](std::string_view piece) {
        return print_now(console, console.out_is_terminal ? terminal.shown(piece) : piece);
    };
    return fetch(name, is_csv ? "text/csv" : "application/x-ndjson", take);
}

// -o json: the server's own document, printed as it comes. What stands from the last ']' on waits for more, or for the
// end of the answer: one that breaks off is not closed. `is_torn`: that happened.
Client::Outcome print_document(const Console& console, const FetchRows& fetch, bool& is_torn) {
    std::string held, beginning;  // the answer of a change is short, so `beginning` has all of it
    bool has_begun = false;
    const auto take = [&](std::string_view piece) {
        beginning += piece.substr(0, change_answer_bytes_max - beginning.size());
        const std::size_t end = piece.rfind(']');
        held += piece.substr(0, end);
        if (end == std::string_view::npos) return true;
        has_begun = true;
        const bool is_printed = print_now(console, held);
        held = piece.substr(end);
        return is_printed;
    };
    Client::Outcome outcome = fetch("", "application/json", take);
    is_torn = has_begun && !outcome.ok();
    if (outcome.ok()) {
        outcome.answer.truncated = held.find("\"truncated\":true") != std::string::npos;  // behind the rows
        console.write(held.substr(0, held.find_last_not_of("\n \r") + 1));
        if (const std::string notice = notice_of(beginning); !notice.empty()) {
            console.say(notice);
            outcome.answer.warnings = warnings_of(beginning);
        }
    }
    return outcome;
}

Client::Outcome print_fetched(const Console& console, const FetchRows& fetch, OutputFormat format, bool says_time,
                              bool& is_torn) {
    is_torn = false;
    if (format == OutputFormat::table) return print_table(console, fetch, says_time);
    if (format == OutputFormat::json) return print_document(console, fetch, is_torn);
    if (format == OutputFormat::parquet)
        return fetch("parquet", "application/vnd.apache.parquet",
                     [&console](std::string_view piece) { return print_now(console, piece); });
    return print_streamed(console, fetch, format);
}

std::string with_format_parameter(const std::string& path, std::string_view format) {
    if (format.empty()) return path;
    return concat(path, path.find('?') == std::string::npos ? '?' : '&', "format=", format);
}

}  // namespace

std::string warnings_of(std::string_view document) {
    const std::size_t at = document.rfind(",\"warnings\":[");
    if (at == std::string_view::npos) return {};
    const Json end = json_or_discarded<Json>(concat("{", document.substr(at + 1)));
    if (!end.is_object()) return {};
    std::string lines;
    for (const Json& warning : end["warnings"]) {
        for (const char c : warning.is_string() ? warning.get<std::string>() : "")
            lines += static_cast<unsigned char>(c) < ' ' ? '?' : c;
        lines += '\n';
    }
    return lines;
}

Client::Outcome print_answer(const Console& console, Client& client, const std::string& statement,
                             const SqlOptions& options, bool& is_torn) {
    SqlOptions limited = options;
    limited.rows_max = rows_to_print(console, options);
    const std::string request = sql_request(statement, limited);
    const auto fetch = [&](std::string_view format, std::string_view type, const Client::Take& take) {
        return client.post_streamed(with_format_parameter("/v1/sql", format), request, type, take);
    };
    return print_fetched(console, fetch, options.format, true, is_torn);
}

Client::Outcome print_saved_answer(const Console& console, Client& client, const std::string& path, OutputFormat format,
                                   bool& is_torn) {
    const auto fetch = [&](std::string_view name, std::string_view type, const Client::Take& take) {
        return client.get_streamed(with_format_parameter(path, name), type, take);
    };
    return print_fetched(console, fetch, format, false, is_torn);
}

std::int64_t rows_to_print(const Console& console, const SqlOptions& options) {
    return options.rows_max == 0 && console.out_is_terminal ? limits::sql_first_rows : options.rows_max;
}

Exit say_outcome(const Console& console, const Client::Outcome& outcome, const std::string& statement,
                 std::int64_t line) {
    if (!outcome.ok()) {
        tell_problem(console, outcome.problem);
        const std::string where = point_at(statement, outcome.problem.position, line);
        std::fwrite(where.data(), 1, where.size(), console.err);
        return outcome.problem.exit;
    }
    for (std::string_view rest = outcome.answer.warnings; !rest.empty(); rest.remove_prefix(rest.find('\n') + 1)) {
        console.flush();
        console.say("warning: ", rest.substr(0, rest.find('\n')));
    }
    if (outcome.answer.stale_ms >= 0) {
        console.flush();
        console.say("warning: this node has had no contact with a majority of the cluster for " +
                    people_duration_ms(static_cast<double>(outcome.answer.stale_ms)) +
                    ", so the result may miss newer events");
    }
    if (!outcome.answer.truncated && !outcome.answer.behind) return Exit::ok;
    console.flush();
    if (outcome.answer.truncated)
        console.say("the result has more rows than were returned; --max-rows N raises the limit",
                    console.out_is_terminal ? ", and without it a file or a pipe gets all rows" : "");
    return Exit::partial;
}

std::int64_t silence_max_ms(const SqlOptions& options) {
    return (options.timeout_ms > 0 ? options.timeout_ms : default_deadline_ms) + deadline_slack_ms;
}

Result<std::string> read_script(const std::string& path) {
    std::string script = TRY(server::read_text_file(path, script_bytes_max, "a script"));
    if (!record::is_utf8(script))
        return make_error(Errc::invalid_argument, path, ": the script is not UTF-8; save it as UTF-8");
    return script;
}

Result<std::string> script_of(const SqlOptions& options) {
    if (options.file.empty() && options.statement != "-") return options.statement;
    return read_script(options.file.empty() ? "-" : options.file);
}

std::string sql_request(const std::string& statement, const SqlOptions& options) {
    Json request = {{"query", statement}};
    if (!options.min_index.empty()) request["min_index"] = options.min_index;
    if (options.timeout_ms > 0) request["timeout_ms"] = options.timeout_ms;
    if (options.rows_max > 0) request["max_rows"] = options.rows_max;
    if (options.requires_current) request["require_current"] = true;
    if (options.allows_stale) request["allow_stale"] = true;
    if (options.is_careful) request["careful"] = true;
    if (!options.time_zone.empty()) request["time_zone"] = options.time_zone;
    if (!options.binding.empty()) request["binding"] = options.binding;
    return to_text(request);
}

std::optional<ScriptTypo> find_typo(const std::vector<std::string>& statements) {
    bool changes = false;
    for (std::size_t i = 0; statements.size() > 1 && i < statements.size(); ++i) {
        const Result<sql::Statement> parsed = sql::parse_whole(statements[i]);
        if (parsed) changes = changes || !sql::is_read(parsed.value());
        if (parsed || !changes) continue;
        ScriptTypo typo{i, {}};
        Problem& problem = typo.outcome.problem = problem_of(parsed.error());
        if (parsed.error().code == Errc::invalid_argument) {
            problem.status = 400;
            problem.code = "sql_error";
        }
        problem.detail += "; no statement of the script has run";
        problem.position = parsed.error().position;
        return typo;
    }
    return std::nullopt;
}

Exit run_sql(const Console& console, Client& client, const SqlOptions& options) {
    const Result<std::string> read = script_of(options);
    if (!read) return console.fail(Exit::usage, read.error().detail);
    const std::string& script = read.value();
    const std::vector<std::string> statements = sql::split_statements(script);
    if (statements.empty()) return console.fail(Exit::usage, "there is no statement", "weir sql 'SHOW STREAMS'");
    if (options.format == OutputFormat::parquet && (console.out_is_terminal || statements.size() > 1))
        return console.fail(Exit::usage, "-o parquet writes the result of one statement, to a file or a pipe",
                            "weir sql -o parquet 'SELECT * FROM orders' > orders.parquet");
    client.set_read_timeout_ms(silence_max_ms(options));

    const bool is_json = options.format == OutputFormat::json;
    const bool is_array = is_json && statements.size() > 1;
    if (is_array) console.write("[");
    Exit exit = Exit::ok;
    std::size_t searched = 0;
    const std::optional<ScriptTypo> typo = find_typo(statements);
    for (const std::string& statement : statements) {
        // Where the statement stands in the script, so that an error names the file's line.
        const std::size_t found = script.find(statement, searched);
        const std::size_t start = found == std::string::npos ? searched : found;
        searched = found == std::string::npos ? searched : found + statement.size();
        const std::int64_t line = 1 + std::ranges::count(std::string_view(script).substr(0, start), '\n');

        if (typo && &statement != &statements[typo->statement]) continue;
        bool is_torn = false;
        const Client::Outcome outcome =
            typo ? typo->outcome : print_answer(console, client, statement, options, is_torn);
        if (console.write_error != 0) return exit;  // the reader of our output has gone
        if (is_json && !is_torn) {
            if (!outcome.ok()) console.write(error_document(outcome.problem));
            const bool goes_on = outcome.ok() && &statement != &statements.back();
            console.write(goes_on ? ",\n" : is_array ? "]\n" : "\n");
        }
        const Exit said = say_outcome(console, outcome, statement, line);
        if (said != Exit::ok) exit = said;
        if (!outcome.ok()) break;
    }
    console.flush();
    return exit;
}

Exit run_select(const Asking& ask, const std::string& statement) {
    return run_sql(ask.console, ask.client, {.statement = statement, .format = ask.format});
}

std::optional<RowSet> try_select(Client& client, const char* statement) {
    const Client::Outcome answer = client.post("/v1/sql", "text/plain", statement);
    if (!answer.ok()) return std::nullopt;
    Result<RowSet> rows = parse_sql_answer(answer.answer.body);
    return rows ? std::optional(std::move(rows).value()) : std::nullopt;
}

void add_query_limits(Command& command, SqlOptions& options, std::string& timeout) {
    command.option("--timeout", &timeout, "TIME", "time limit, such as 30s; default 10s, or 1m for a long result");
    command.option("--max-rows", &options.rows_max, "N", "maximum number of rows; default all, or 10000 on a terminal")
        .between(1, 0x1p40);
    command.flag("--require-current", &options.requires_current, "also fail if the rows are only behind");
    command.flag("--allow-stale", &options.allows_stale, "read stopped or incomplete rows, with a warning");
    command.option("--time-zone", &options.time_zone, "ZONE", "for days and hours, such as Europe/Berlin; default UTC");
}

void declare_sql(Command& weir) {
    Command& command = weir.add("sql", "run SQL statements and queries", Effect::destroy);
    command.help = {"['STATEMENT' | -f FILE | -]",
                    "  weir sql                                    open a prompt; Tab completes, \\? shows help\n"
                    "  weir sql 'SHOW STREAMS'\n"
                    "  weir sql \"SELECT status, count(*) FROM access GROUP BY 1\" -o csv > status.csv\n"
                    "  weir sql -f examples/access.sql\n"
                    "  echo 'SELECT 1' | weir sql -\n"};
    auto& options = command.keep<SqlOptions>();
    auto& timeout = command.keep<std::string>();
    command.optional("STATEMENT", &options.statement, "SQL, with ';' between statements; - reads from stdin");
    command.option("-f,--file", &options.file, "FILE", "read the statements from FILE");
    command.with_output("table (default), json, ndjson, csv, excel, parquet");
    command.option("--min-index", &options.min_index, "INDEX",
                   "wait until the node has applied shard:index (read your writes)");
    command.flag("--careful", &options.is_careful, "refuse a change or a definition that has a doubt");
    add_query_limits(command, options, timeout);
    command.with_server().action = [&](const Call& call) -> Result<Exit> {
        const ServerChoice server = TRY(call.server());
        options.format = TRY(parse_result_format(call.output()));
        if (!timeout.empty()) options.timeout_ms = TRY(duration_of(timeout, "--timeout"));
        const bool at_terminal = isatty(STDIN_FILENO) != 0 && call.console.out_is_terminal;
        if (options.statement.empty() && options.file.empty() && at_terminal) {
            os::StopSignals stop = TRY(os::StopSignals::take());
            return run_sql_shell(call.console, server, options,
                                 history_path(call.variable("XDG_STATE_HOME"), call.variable("HOME")), stop);
        }
        if (options.statement.empty() == options.file.empty())
            return Error{Errc::invalid_argument,
                         "expected either 'STATEMENT', -f FILE or -; the prompt needs a terminal"};
        Client client(server);
        return run_sql(call.console, client, options);
    };
}

}  // namespace weir::cli

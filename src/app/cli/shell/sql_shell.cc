// `weir sql` on a terminal: statements over several lines, backslash commands, completion and history.
#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/text.h"
#include "base/warning.h"
#include "binder/tokens.h"
#include "cli/detail/json.h"
#include "cli/shell/line_editor.h"
#include "cli/shell/sql_command.h"
#include "cli/shell/sql_completion.h"
#include "cli/shell/statement_history.h"
#include "sql/statement.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::int64_t catalog_silence_ms = 2'000;
constexpr std::size_t catalog_columns_max = 256;  // tables whose columns are kept
constexpr std::size_t catalog_bytes_max = 16 * limits::mib;
constexpr std::size_t statement_bytes_max = std::size_t{16} << 20;

constexpr const char* shell_help =
    "  statements end with ';' and can span several lines\n"
    "  \\d               list streams, views and system tables\n"
    "  \\d NAME          show the columns of a table\n"
    "  \\f FORMAT        show results as table, json, ndjson or csv\n"
    "  \\ask on|off      ask before a DELETE or UPDATE of several rows, or with a doubt; on by default\n"
    "  \\c               discard the current statement (also Ctrl-C)\n"
    "  \\?               show this help\n"
    "  \\q               quit (also Ctrl-D)\n"
    "  Tab completes, the arrow keys recall earlier statements, Ctrl-R searches them, Ctrl-C cancels a query.\n";

// None where the question failed.
RowSet answered_rows(const Client::Outcome& outcome) {
    Result<RowSet> rows = parse_sql_answer(outcome.answer.body);
    return outcome.ok() && rows ? std::move(rows).value() : RowSet();
}

// Whether the user must confirm a statement. `counts` and `answer` come from its EXPLAIN DELETE or EXPLAIN UPDATE.
bool needs_question(const RowSet& counts, const Json& answer) {
    const std::size_t column = std::min(counts.column("deleted"), counts.column("updated"));
    if (column == counts.names.size()) return true;
    std::int64_t rows = 0;
    for (const std::vector<Cell>& row : counts.rows)
        rows += number_from<std::int64_t>(row[column].text).value_or(0);
    for (const Json& warning : member(answer, "warning_codes"))
        if (string_of(member(warning, "class")) == name_of(WarningClass::doubt)) return true;
    return rows > 1;
}

bool would_be_refused(const Client::Outcome& explained) {
    const Json answer = parse_or_null(explained.answer.body);
    return std::ranges::any_of(member(answer, "warning_codes"), [](const Json& warning) {
        return string_of(member(warning, "code")) == name_of(WarningCode::would_be_refused);
    });
}

// The clause goes on a line of its own, because the statement may end in a comment.
std::string with_last_clause(const std::string& statement, std::string_view clause) {
    return concat(statement.substr(0, statement.find_last_not_of("; \t\n") + 1), '\n', clause);
}

class Shell {
  public:
    Shell(const Console& console, const ServerChoice& server, const SqlOptions& options,
          const std::string& history_file, os::StopSignals& signals)
        : console_(console), client_(server), options_(options), signals_(signals), history_(history_file) {
        client_.stop_when_readable(signals.fd());
    }

    Exit run();

  private:
    Client::Outcome ask(const std::string& statement, std::int64_t silence_ms);
    bool was_interrupted();
    std::vector<std::string> first_column(const std::string& statement);
    Problem read_catalog();
    SqlCompletion complete(std::string_view line);
    // Whether the line is one, and no part of a string that an earlier line began.
    bool is_command(std::string_view line) const {
        const std::size_t first = line.find_first_not_of(" \t");
        return first != std::string_view::npos && line[first] == '\\' && !is_inside(typed_);
    }
    // False: leave.
    bool take_line(LineEditor& editor, const std::string& line);
    bool obey(const std::string& words);
    bool is_confirmed(LineEditor& editor, std::string& statement);
    bool choose_for_flows(LineEditor& editor, std::string& statement);
    bool run_one(const std::string& statement);
    void keep(LineEditor& editor, const std::string& text);

    const Console& console_;
    Client client_;
    SqlOptions options_;
    os::StopSignals& signals_;
    StatementHistory history_;
    SqlCatalog catalog_;
    bool catalog_is_old_ = false;
    bool history_failed_ = false;
    bool asks_ = true;
    std::string typed_;  // of the statement so far, its lines
};

// What the shell itself wants to know: a few rows, which are in the outcome.
Client::Outcome Shell::ask(const std::string& statement, std::int64_t silence_ms) {
    client_.set_read_timeout_ms(silence_ms);
    std::string body;
    const auto take = [&body](std::string_view piece) {
        body += piece;
        return body.size() <= catalog_bytes_max;
    };
    SqlOptions options = options_;
    options.rows_max = limits::sql_first_rows;
    Client::Outcome outcome =
        client_.post_streamed("/v1/sql", sql_request(statement, options), "application/json", take);
    if (outcome.ok()) outcome.answer.body = std::move(body);
    return outcome;
}

// While something ran: the signal was meant for that, and not for the line that is typed next.
bool Shell::was_interrupted() {
    const Result<int> signal = signals_.wait(0);
    return signal && signal.value() != 0;
}

// Of a query for completion: nothing where it fails.
std::vector<std::string> Shell::first_column(const std::string& statement) {
    std::vector<std::string> found;
    for (const std::vector<Cell>& row : answered_rows(ask(statement, catalog_silence_ms)).rows)
        if (!row.empty()) found.push_back(row.front().text);
    return found;
}

// Names for completion. The problem of the first question, exit ok where there was none.
Problem Shell::read_catalog() {
    catalog_is_old_ = false;
    const Client::Outcome outcome = ask("SELECT name FROM sys.streams", catalog_silence_ms);
    Problem none;
    none.exit = Exit::ok;
    if (!outcome.ok()) return outcome.problem.exit == Exit::interrupted ? none : outcome.problem;
    SqlCatalog fresh;
    for (const std::vector<Cell>& row : answered_rows(outcome).rows) {
        fresh.tables.push_back(row.front().text);
        fresh.tables.push_back(row.front().text + "_dead_letters");
    }
    for (const std::string& view :
         first_column("SELECT name FROM sys.views WHERE name NOT IN (SELECT name FROM sys.streams)")) {
        fresh.tables.push_back(view);
        fresh.tables.push_back(view + "_late");
    }
    for (const char* select : {"SELECT name FROM sys.plain_views", "SELECT name FROM sys.tables"})
        std::ranges::move(first_column(select), std::back_inserter(fresh.tables));
    catalog_ = std::move(fresh);
    return none;
}

SqlCompletion Shell::complete(std::string_view line) {
    if (catalog_is_old_) read_catalog();
    if (is_command(line)) return complete_command(line, catalog_);
    const std::string text = concat(typed_, line);
    for (const std::string& table : tables_named(text, catalog_)) {
        if (catalog_.columns.contains(table) || catalog_.columns.size() >= catalog_columns_max) continue;
        const std::string select = "SELECT * FROM " + sql::quoted_if_needed(table) + " LIMIT 0";
        catalog_.columns[table] = answered_rows(ask(select, catalog_silence_ms)).names;
    }
    SqlCompletion completion = complete_sql(text, catalog_);
    // Lines before this one cannot be changed any more.
    if (completion.from < typed_.size()) return {line.size(), {}};
    completion.from -= typed_.size();
    return completion;
}

// Asks what becomes of the flows behind a DELETE, and adds that clause. False: the user has chosen none.
bool Shell::choose_for_flows(LineEditor& editor, std::string& statement) {
    console_.say("Flows have read these events. What becomes of their results?");
    console_.say("  r  REBUILD       correct them, and free the ids");
    console_.say("  c  CASCADE       erase a person's events and groups, and keep other totals");
    console_.say("  k  KEEP RESULTS  leave the flows as they are");
    std::string line;
    if (editor.read("Which one? [r/c/k] ", line) != LineEditor::Read::line) return false;
    for (const std::string_view clause : {"REBUILD", "CASCADE", "KEEP RESULTS"}) {
        if (!same_text(trimmed(line), clause) && !same_text(trimmed(line), clause.substr(0, 1))) continue;
        statement = with_last_clause(statement, clause);
        return true;
    }
    return false;
}

// Counts what a DELETE or UPDATE would change, and asks unless that is at most one row and there is no doubt.
bool Shell::is_confirmed(LineEditor& editor, std::string& statement) {
    constexpr auto counted = std::to_array<std::string_view>({"DELETE", "UPDATE"});
    if (!asks_ || sql::find_named(counted, sql::first_word(statement)) == nullptr) return true;
    const Client::Outcome explained = ask("EXPLAIN " + statement, silence_max_ms(options_));
    if (was_interrupted()) {
        console_.say("cancelled");
        return false;
    }
    // The statement itself then fails in the same way, and its error points into the user's text.
    if (explained.problem.code == "sql_error") return true;
    if (!explained.ok()) {
        tell_problem(console_, explained.problem);
        return false;
    }
    if (would_be_refused(explained) && sql::same_word(sql::first_word(statement), "DELETE")) {
        const auto kept = ask("EXPLAIN " + with_last_clause(statement, "KEEP RESULTS"), silence_max_ms(options_));
        if (kept.ok() && !would_be_refused(kept)) {  // so it lacks only such a clause, and this recurses once
            if (choose_for_flows(editor, statement)) return is_confirmed(editor, statement);
            console_.say("nothing was changed");
            return false;
        }
    }
    const Json answer = parse_or_null(explained.answer.body);
    if (!needs_question(answered_rows(explained), answer)) return true;
    if (const std::string count = printable(string_of(member(answer, "notice"))); !count.empty())
        console_.say(upper_ascii(count.substr(0, 1)), count.substr(1), '.');
    for (const Json& warning : member(answer, "warnings"))
        console_.say("warning: ", printable(string_of(warning)));
    std::string line;
    const bool has_answered = editor.read("Run it? [y/N] ", line) == LineEditor::Read::line;
    if (has_answered && (same_text(trimmed(line), "y") || same_text(trimmed(line), "yes"))) return true;
    console_.say("nothing was changed");
    return false;
}

bool Shell::run_one(const std::string& statement) {
    client_.set_read_timeout_ms(silence_max_ms(options_));
    bool is_torn = false;
    const Client::Outcome outcome = print_answer(console_, client_, statement, options_, is_torn);
    if (options_.format == OutputFormat::json && (outcome.ok() || is_torn)) console_.write("\n");
    console_.flush();
    if (was_interrupted()) {
        console_.say("cancelled");
        return false;
    }
    say_outcome(console_, outcome, statement, 1);
    constexpr auto changes = std::to_array<std::string_view>({"CREATE", "ALTER", "DROP"});
    catalog_is_old_ |= sql::find_named(changes, sql::first_word(statement)) != nullptr;
    return outcome.ok();
}

bool Shell::obey(const std::string& words) {
    const std::size_t gap = std::min(words.find(' '), words.size());
    const std::string word = words.substr(0, gap);
    const std::size_t from = words.find_first_not_of(' ', gap);
    std::string rest = from == std::string::npos ? std::string() : words.substr(from);
    rest.erase(rest.find_last_not_of(" ;") + 1);
    if (word == "\\q") return false;
    if (word == "\\c") {
        typed_.clear();
    } else if (word == "\\?" || word == "\\h") {
        std::fputs(shell_help, console_.err);
    } else if (word == "\\d" && rest.empty()) {
        run_one(
            "SELECT name, 'stream' AS kind, events AS rows FROM sys.streams WHERE name NOT IN (SELECT name FROM "
            "sys.views) "
            "UNION ALL SELECT name, kind || coalesce(' of ' || stream, ''), rows FROM sys.views ORDER BY 1");
        const std::string tables = join_with(first_column("SELECT name FROM sys.tables"), ", ");
        if (!tables.empty()) console_.say("system tables: " + tables);
    } else if (word == "\\d") {
        const Client::Outcome answered =
            ask("SELECT * FROM " + sql::quoted_if_needed(rest) + " LIMIT 0", silence_max_ms(options_));
        if (was_interrupted()) return true;
        if (!answered.ok()) {
            console_.error(printable(answered.problem.detail), "\\d");
            return true;
        }
        if (const Result<RowSet> rows = parse_sql_answer(answered.answer.body)) {
            RowSet columns{.names = {"column", "type"}};
            for (std::size_t i = 0; i < rows.value().names.size(); ++i)
                columns.rows.push_back({text_cell(rows.value().names[i]), text_cell(rows.value().types[i])});
            print_rows(console_, columns, OutputFormat::table);
        }
    } else if (word == "\\ask") {
        if (rest == "on" || rest == "off")
            asks_ = rest == "on";
        else
            console_.error("\\ask takes on or off");
    } else if (word == "\\f") {
        const Result<OutputFormat> format = parse_output_format(rest);
        if (format) {
            options_.format = format.value();
        } else {
            console_.error("\\f takes table, json, ndjson or csv, not \"" + printable(rest) + "\"");
        }
    } else {
        console_.error("there is no command " + printable(word), "\\?");
    }
    return true;
}

void Shell::keep(LineEditor& editor, const std::string& text) {
    editor.remember(text);
    const Status kept = history_.add(text);
    if (!kept && !std::exchange(history_failed_, true))
        console_.say("warning: cannot save the history: " + kept.error().detail);
}

bool Shell::take_line(LineEditor& editor, const std::string& line) {
    const std::size_t first = line.find_first_not_of(" \t");
    if (typed_.empty()) {
        if (first == std::string::npos) return true;
        const std::string word = lower_ascii(line.substr(first, line.find_last_not_of(" ;") + 1 - first));
        if (word == "exit" || word == "quit") return false;
        if (word == "help") return obey("\\?");
    }
    if (is_command(line)) {
        const std::string words = line.substr(first);
        if (typed_.empty()) keep(editor, words);
        return obey(words);
    }
    if (typed_.size() + line.size() > statement_bytes_max) {
        typed_.clear();
        console_.error("a statement is limited to 16 MiB", "weir sql -f FILE");
        return true;
    }
    typed_ += line + '\n';
    if (!ends_statement(typed_)) return true;
    keep(editor, typed_.substr(0, typed_.size() - 1));
    const std::vector<std::string> statements = sql::split_statements(std::exchange(typed_, {}));
    if (const std::optional<ScriptTypo> typo = find_typo(statements)) {
        say_outcome(console_, typo->outcome, statements[typo->statement], 1);
        return true;
    }
    for (std::string statement : statements)
        if (!is_confirmed(editor, statement) || !run_one(statement)) break;
    return true;
}

Exit Shell::run() {
    if (const Problem problem = read_catalog(); problem.exit != Exit::ok) return tell_problem(console_, problem);
    Result<LineEditor> opened = LineEditor::open(stdin, console_.out, console_.err, signals_,
                                                 [this](std::string_view line) { return complete(line); });
    if (!opened) return console_.fail(Exit::failed, opened.error().detail, "weir sql 'SHOW STREAMS'");
    LineEditor editor = std::move(opened).value();
    for (const std::string& entry : history_.entries())
        editor.remember(entry);
    console_.say("weir " WEIR_VERSION " at " + client_.choice().address.text() + "   \\? for help, Ctrl-D to quit");
    for (;;) {
        std::string line;
        const LineEditor::Read read = editor.read(typed_.empty() ? "weir> " : "  ... ", line);
        if (read == LineEditor::Read::ended) return Exit::ok;
        if (read == LineEditor::Read::interrupted) typed_.clear();
        if (read == LineEditor::Read::line && !take_line(editor, line)) return Exit::ok;
    }
}

}  // namespace

Exit run_sql_shell(const Console& console, const ServerChoice& server, const SqlOptions& options,
                   const std::string& history_file, os::StopSignals& signals) {
    return Shell(console, server, options, history_file, signals).run();
}

}  // namespace weir::cli

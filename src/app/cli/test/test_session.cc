#include "cli/test/test_session.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/warning.h"
#include "binder/tokens.h"
#include "cli/client/raw_json.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"
#include "os/real_disk.h"
#include "server/text_file.h"
#include "sql/statement.h"

#include <algorithm>
#include <cstdio>
#include <memory>
#include <sstream>
#include <utility>
#include <variant>

namespace weir::cli {
namespace {

constexpr std::int64_t test_query_timeout_ms = 50'000;  // the machines of CI are often busy
constexpr std::int64_t dead_letters_shown_max = 3;

Result<StepOutcome> step_outcome_of(const Client::Outcome& answer, bool is_ordered) {
    if (!answer.ok()) return sql::error_at(answer.problem.position, answer.problem.detail);
    StepOutcome outcome;
    outcome.rows = TRY(parse_sql_answer(answer.answer.body));
    outcome.is_ordered = is_ordered;
    const std::vector<RawMember> members = TRY(raw_members(answer.answer.body));
    for (const Json& warning : parse_or_null(raw_member(members, "warnings")))
        outcome.warnings.push_back(string_of(warning));
    // A test defines its flows before it has events, so every member is unknown then.
    const Json codes = parse_or_null(raw_member(members, "warning_codes"));
    for (std::size_t i = 0; codes.is_array() && i < std::min(codes.size(), outcome.warnings.size()); ++i)
        if (string_of(member(codes[i], "class")) == name_of(WarningClass::doubt) &&
            string_of(member(codes[i], "code")) != name_of(WarningCode::unknown_member))
            outcome.doubts.push_back(outcome.warnings[i]);
    if (const Json notice = parse_or_null(raw_member(members, "notice")); notice.is_string())
        outcome.warnings.push_back(string_of(notice));
    return outcome;
}

std::optional<std::int64_t> rows_changed(const TestStep& step, const RowSet& rows) {
    if (step.has_returning) return std::ssize(rows.rows);
    for (const char* name : {"inserted", "updated", "deleted"})
        if (const std::size_t c = rows.column(name); c < rows.names.size() && !rows.rows.empty())
            return number_from<std::int64_t>(rows.rows[0][c].text);
    return std::nullopt;
}

// Makes a command line of a step. Only the listed options pass, because others could name another server.
Result<std::vector<std::string>> words_of_step(std::vector<std::string> words, const TestStep& step,
                                               const std::string& path, const std::vector<std::string>& allowed) {
    for (const auto& [name, value] : step.arguments) {
        std::string option = lower_ascii(name);
        if (std::ranges::count(allowed, option) == 0)
            return make_error(Errc::invalid_argument, "there is no option ", name, "; use ", join_with(allowed, ", "));
        std::ranges::replace(option, '_', '-');
        words.push_back(concat("--", option, '=', value));
    }
    words.insert(words.end(), {"--", step.name, path});
    return words;
}

}  // namespace

TestSession::TestSession(const Call& call, server::TestNode& node, bool is_careful)
    : call_(call), node_(node), is_careful_(is_careful), client_({parse_server(node.url()).value(), ""}) {}

// The command sees none of the user's environment.
Result<TestSession::Printed> TestSession::run_weir(const std::vector<std::string>& words) {
    using File = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;
    const std::string out_path = node_.folder() + "/out", err_path = node_.folder() + "/err";
    const File out(std::fopen(out_path.c_str(), "we"), std::fclose),
        err(std::fopen(err_path.c_str(), "we"), std::fclose);
    if (!out || !err) return make_error(Errc::io, "cannot create a file in ", node_.folder());
    const Console console{.out = out.get(), .err = err.get(), .clock = call_.console.clock};
    Printed printed;
    printed.exit =
        static_cast<Exit>(run_cli_on(console, words, {{"WEIR_SERVER", node_.url()}}, call_.serve, call_.sql_worker));
    if (printed.exit == Exit::interrupted) return Error{Errc::cancelled, "interrupted"};
    std::fflush(err.get());
    printed.out = TRY(read_script(out_path));
    printed.err = TRY(server::read_text_file(err_path, 16 * limits::mib, "the messages of a command"));
    return printed;
}

Result<std::vector<std::string>> TestSession::apply_pipeline(const std::string& script) {
    const std::string path = node_.folder() + "/pipeline.sql", text = pipeline_for_test(script, subjects_);
    std::vector<std::string> doubts;
    if (sql::split_statements(script).empty()) return doubts;
    TRY(os::replace_file(*os::make_real_disk(), path, text));
    std::vector<std::string> words{"apply", path, "-o", "json"};
    if (is_careful_) words.emplace_back("--careful");
    Printed printed;
    if (!sql::split_statements(text).empty()) printed = TRY(run_weir(words));
    if (printed.exit != Exit::ok) return Error{Errc::invalid_argument, printed.err};
    TRY(node_.settle());
    StepOutcome built;
    TRY(count_dead_letters(built));
    TRY(doubt_stopped_flows(built));
    for (const auto& [sink, relation] : relations_of_sinks(script))
        if (!send("DESCRIBE " + sql::quoted_name(relation)))
            add_doubt(built,
                      concat("sink ", sink, " reads ", relation,
                             ", which neither the pipeline nor setup.sql creates; correct the name, or create it"));
    if (built.error) return *built.error;
    doubts = built.doubts;
    const Json plan = parse_or_null(printed.out);
    for (const Json& step : member(plan, "steps"))
        for (const Json& doubt : member(step, "doubts"))
            doubts.push_back(concat(string_of(member(step, "name")), ": ", string_of(doubt)));
    if (built.dead_letters == 0) return doubts;
    return make_error(Errc::invalid_argument,
                      "the rows of setup.sql cause dead letters; insert them in a test that expects those",
                      built.dead_letter_examples);
}

Result<StepOutcome> TestSession::run(const TestStep& step, const std::filesystem::path& folder) {
    Result<StepOutcome> performed = perform(step, folder);
    if (!performed && performed.error().code == Errc::cancelled) return performed;
    StepOutcome outcome = performed ? std::move(performed).value() : StepOutcome{.error = performed.error()};
    if (outcome.rows.truncated)
        return make_error(Errc::too_large, "the result has more than ", people_count(std::ssize(outcome.rows.rows)),
                          " rows; count them instead, or add a LIMIT");
    if (step.only_reads()) return outcome;
    if (step.kind == TestStep::Kind::change) outcome.changed = rows_changed(step, outcome.rows);
    TRY(node_.settle());
    TRY(count_dead_letters(outcome));
    TRY(doubt_stopped_flows(outcome));
    return outcome;
}

Result<StepOutcome> TestSession::perform(const TestStep& step, const std::filesystem::path& folder) {
    const std::string path = (folder.empty() ? "." : folder) / step.file;  // "-" would be stdin
    switch (step.kind) {
        case TestStep::Kind::query:
        case TestStep::Kind::change:
            return send(statement_for_test(step.text));
        case TestStep::Kind::run_query:
            return run_saved(step);
        case TestStep::Kind::check_alert:
            return check_alert(step.name);
        case TestStep::Kind::load:
            return load(step, path);
        case TestStep::Kind::set_clock:
            TRY(node_.set_clock(step.time_ms));
            break;
        case TestStep::Kind::advance_clock:
            TRY(node_.set_clock(node_.now_ms() + step.time_ms));
            break;
        case TestStep::Kind::close_windows:
            TRY(node_.close_windows());
            break;
        case TestStep::Kind::register_schema: {
            const Printed printed =
                TRY(run_weir(TRY(words_of_step({"schema", "register"}, step, path, {"type", "reference"}))));
            if (printed.exit != Exit::ok) return Error{Errc::invalid_argument, printed.err};
            subjects_.push_back(step.name);
        }
    }
    return StepOutcome();
}

Result<StepOutcome> TestSession::send(const std::string& statement) {
    const std::string request = sql_request(
        statement,
        {.timeout_ms = test_query_timeout_ms, .rows_max = limits::sql_first_rows, .is_careful = is_careful_});
    return step_outcome_of(client_.post("/v1/sql", "application/json", request), orders_its_rows(statement));
}

Result<StepOutcome> TestSession::run_saved(const TestStep& step) {
    std::string path = "/v1/queries/" + percent_encoded(step.name);
    const std::string query = string_of(member(parse_or_null(client_.get(path).answer.body), "sql"));
    path += "/rows";
    char separator = '?';
    for (const auto& [name, value] : step.arguments)
        append_all(path, std::exchange(separator, '&'), percent_encoded(name), '=', percent_encoded(value));
    Client::Outcome answer = client_.get(path);
    answer.problem.position = -1;
    return step_outcome_of(answer, orders_its_rows(query));
}

Result<StepOutcome> TestSession::check_alert(const std::string& name) {
    const Json answer = parse_or_null(client_.get("/v1/definitions?name=" + percent_encoded(name)).answer.body);
    for (const Json& definition : member(answer, "definitions")) {
        const sql::Statement statement = TRY(sql::parse(string_of(member(definition, "statement"))));
        const auto* alert = std::get_if<sql::ChangeAlert>(&statement);
        if (alert == nullptr) continue;
        Result<StepOutcome> outcome = send(alert->query);
        if (outcome) return outcome;
        return make_error(Errc::invalid_argument,
                          "the alert would fire because its query fails: ", outcome.error().detail);
    }
    return make_error(Errc::not_found, "there is no alert named ", name);
}

Result<StepOutcome> TestSession::load(const TestStep& step, const std::string& path) {
    const std::vector<std::string> options{"format",    "each",    "multiline",  "name_file", "sheet",     "encoding",
                                           "separator", "decimal", "title_rows", "header",    "no_header", "year"};
    StepOutcome outcome;
    if (!send("DESCRIBE " + sql::quoted_name(step.name)))
        add_doubt(
            outcome,
            concat("there is no stream ", step.name,
                   ", so LOAD creates it, and no flow reads its events; correct the name, or create the stream first"));
    if (outcome.error) return outcome;
    const Printed printed = TRY(run_weir(TRY(words_of_step({"produce", "-o", "json"}, step, path, options))));
    const Json counts = parse_or_null(printed.out);
    const std::int64_t rejected = integer_of(member(counts, "rejected"));
    outcome.changed = integer_of(member(counts, "accepted"));
    TRY(node_.settle());
    TRY(count_dead_letters(outcome));
    // Rejected events are no error if they have become dead letters, which the test has to expect.
    const bool has_sent_all =
        printed.exit == Exit::partial || (rejected > 0 && rejected == integer_of(member(counts, "lines")));
    if (printed.exit != Exit::ok && !(has_sent_all && outcome.dead_letters >= rejected))
        outcome.error = Error{Errc::invalid_argument, printed.err};
    constexpr std::string_view warning = "warning: ";
    std::istringstream lines(printed.err);
    for (std::string line; std::getline(lines, line);)
        if (line.starts_with(warning)) outcome.warnings.push_back(line.substr(warning.size()));
    return outcome;
}

// Adds a doubt that `weir test` has found itself. The server never sees it, so --careful is applied here.
void TestSession::add_doubt(StepOutcome& outcome, const std::string& text) const {
    outcome.warnings.push_back(text);
    if (!is_careful_)
        outcome.doubts.push_back(text);
    else if (!outcome.error)
        outcome.error = make_error(Errc::invalid_argument, text, ". This is an error, because careful is on");
}

Status TestSession::doubt_stopped_flows(StepOutcome& outcome) {
    const StepOutcome flows = TRY(send("SELECT name, state FROM sys.views WHERE state GLOB 'stopped*' ORDER BY 1"));
    const std::set<std::string> known = std::exchange(stopped_flows_, {});
    for (const std::vector<Cell>& row : flows.rows.rows) {
        stopped_flows_.insert(row[0].text);
        if (!known.contains(row[0].text)) add_doubt(outcome, concat(row[0].text, " has ", row[1].text));
    }
    return {};
}

Status TestSession::count_dead_letters(StepOutcome& outcome) {
    const StepOutcome counters = TRY(send("SELECT stream, dead_lettered FROM sys.counters WHERE dead_lettered > 0"));
    for (const std::vector<Cell>& row : counters.rows.rows) {
        const auto count = leading_number<std::int64_t>(row[1].text);
        const std::int64_t added = count - std::exchange(dead_letters_[node_.id_of(row[0].text)], count);
        if (added <= 0) continue;
        outcome.dead_letters += added;
        const std::string table = row[0].text + "_dead_letters";
        const Result<StepOutcome> newest =
            send(concat("SELECT reason, message, substr(raw, 1, 200) FROM ", sql::quoted_name(table),
                        " ORDER BY id DESC LIMIT ", std::min(added, dead_letters_shown_max)));
        if (!newest) continue;
        for (const std::vector<Cell>& letter : newest.value().rows.rows)
            append_all(outcome.dead_letter_examples, '\n', table, ": ", letter[0].text, ": ", letter[1].text, ": ",
                       letter[2].text);
    }
    return {};
}

}  // namespace weir::cli

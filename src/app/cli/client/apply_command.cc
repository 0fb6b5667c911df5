// `weir definitions` and `weir apply`: a pipeline as one SQL file. The server makes the plan, and this sends its steps.
#include "base/encodings.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"
#include "definitions/flow_state.h"
#include "sql/script.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::cli {
namespace {

constexpr std::int64_t build_poll_ms = 100;
constexpr std::int64_t apply_patience_us = 30'000'000;  // for a leader
constexpr std::int64_t plan_silence_ms = 120'000;
constexpr int plan_cell_width = 100;

struct ApplyOptions {
    std::string file;
    std::vector<std::string> allow_drop;
    std::int64_t shard = 0;
    bool is_dry_run = false, is_careful = false;
};

struct PlannedStep {
    std::string name, kind, action, statement, notice;
    std::vector<std::string> notes = {};

    bool is_refused() const { return action == "refused"; }
    bool changes() const { return action != "unchanged" && action != "unlisted" && !is_refused(); }
};

// Its functions report a failure themselves, and return its exit code.
class ApplyCommand {
  public:
    ApplyCommand(const Asking& ask, const ApplyOptions& options, std::string script)
        : ask_(ask), options_(options), script_(std::move(script)) {}

    Exit run() {
        ask_.client.set_read_timeout_ms(plan_silence_ms);
        if (const Exit planned = make_plan(); planned != Exit::ok) return planned;
        print_plan();
        if (const auto refused = std::ranges::count_if(steps_, &PlannedStep::is_refused); refused > 0)
            return ask_.console.fail(Exit::conflict,
                                     concat(people_count_of(refused, "step"), " refused; nothing was changed"));
        const auto changes = std::ranges::count_if(steps_, &PlannedStep::changes);
        if (options_.is_dry_run) {
            ask_.console.say(changes == 0 ? "the server matches the file"
                                          : people_count_of(changes, "statement") + " would run; nothing was changed");
            return changes == 0 ? Exit::ok : Exit::partial;
        }
        // An earlier run may have left builds behind.
        if (const Exit built = wait_for_builds(); built != Exit::ok) return built;
        for (const PlannedStep& step : steps_) {
            if (const Exit sent = step.changes() ? send(step) : Exit::ok; sent != Exit::ok) {
                ask_.console.say("stopped at ", step.name,
                                 "; the steps before it are done, so run `weir apply` again "
                                 "when the cause is gone");
                return sent;
            }
        }
        return changes == 0 && !has_waited_ ? say_it_matches() : check_result();
    }

  private:
    // Asks again while the answer says that nothing was done, and that it may work later.
    Client::Outcome post(const std::string& path, const std::string& body) const {
        const std::int64_t began_us = ask_.console.clock->monotonic_us();
        for (bool has_said = false;; is_stopped(-1, 2 * build_poll_ms)) {
            Client::Outcome outcome = ask_.client.post(path, "text/plain", body);
            const std::string& code = outcome.problem.code;
            const bool is_patient = ask_.console.clock->monotonic_us() - began_us < apply_patience_us;
            if (outcome.ok() || (code != "building" && !(is_patient && (code == "not_leader" || code == "recovering"))))
                return outcome;
            if (!std::exchange(has_said, true)) ask_.console.say("waiting: ", printable(outcome.problem.detail));
        }
    }

    Exit make_plan() {
        std::string path = concat("/v1/plan?shard=", options_.shard);
        if (options_.is_careful) path += "&careful=true";
        if (!options_.allow_drop.empty()) path += "&allow_drop=" + percent_encoded(join_with(options_.allow_drop, ","));
        const Client::Outcome outcome = post(path, script_);
        if (!outcome.ok()) {
            report(ask_.console, outcome.problem);
            const std::string where = point_at(script_, outcome.problem.position, 1);
            std::fwrite(where.data(), 1, where.size(), ask_.console.err);
            return outcome.problem.exit;
        }
        answer_ = outcome.answer.body;
        const Json plan = parse_or_null(answer_);
        if (!member(plan, "steps").is_array())
            return report(ask_.console, not_weir(ask_.client.choice().address, outcome.answer));
        steps_.clear();
        for (const Json& step : member(plan, "steps")) {
            steps_.push_back({string_of(member(step, "name")), string_of(member(step, "kind")),
                              string_of(member(step, "action")), string_of(member(step, "statement")),
                              string_of(member(step, "notice"))});
            for (const Json& note : member(step, "notes"))
                steps_.back().notes.push_back(string_of(note));
        }
        return Exit::ok;
    }

    void print_plan() {
        const bool is_table = ask_.format == OutputFormat::table;
        RowSet rows{{"name", "action", "statement"}};
        for (const PlannedStep& step : steps_)
            rows.rows.push_back({text_cell(step.name), text_cell(step.action),
                                 text_cell(is_table ? sql::on_one_line(step.statement) : step.statement)});
        if (ask_.format == OutputFormat::json)
            print_lines(ask_.console, answer_);
        else if (is_table)
            print_text(ask_.console, format_table(rows, ask_.console.out_is_terminal ? plan_cell_width : 0));
        else
            print_rows(ask_.console, rows, ask_.format);
        for (const PlannedStep& step : steps_) {
            if (!step.notice.empty()) say_once(printable(step.notice));
            for (const std::string& note : step.notes)
                say_note(step, note);
        }
        say_unlisted();
    }

    void say_unlisted() const {
        std::vector<std::string> names;
        for (const PlannedStep& step : steps_)
            if (step.action == "unlisted") names.push_back(printable(step.name));
        if (!names.empty())
            ask_.console.say("kept, although not in the file: ", join_with(names, ", "),
                             ". To drop one, name it with --allow-drop");
    }

    void say_note(const PlannedStep& step, const std::string& note) {
        say_once(printable(concat(step.is_refused() ? "refused: " : "warning: ", step.name, ": ", note)));
    }

    void say_once(const std::string& line) {
        if (said_.insert(line).second) ask_.console.say(line);
    }

    Exit send(const PlannedStep& step) {
        ask_.console.say(step.action, ' ', printable(step.name));
        const Client::Outcome outcome = post(options_.is_careful ? "/v1/sql?careful=true" : "/v1/sql", step.statement);
        if (!outcome.ok()) return tell_problem(ask_.console, outcome.problem);
        const Json answer = parse_or_null(outcome.answer.body);
        for (const Json& warning : member(answer, "warnings"))
            say_note(step, string_of(warning));
        min_index_ = string_of(member(answer, "applied_index"));
        return wait_for_builds(step.name);
    }

    // Waits for the flows of the file. The one called `changed` must not stop on the way.
    Exit wait_for_builds(const std::string& changed = {}) {
        const std::string path = min_index_.empty() ? "/v1/sql" : "/v1/sql?min_index=" + percent_encoded(min_index_);
        for (bool is_building = true; is_building;) {
            const Client::Outcome outcome = post(
                path, "SELECT name, state FROM sys.views WHERE state <> 'live' OR replacement_progress IS NOT NULL");
            if (!outcome.ok()) return tell_problem(ask_.console, outcome.problem);
            const Result<RowSet> rows = parse_sql_answer(outcome.answer.body);
            if (!rows || rows.value().names.size() != 2)
                return tell_problem(ask_.console, not_weir(ask_.client.choice().address, outcome.answer));
            is_building = false;
            for (const std::vector<Cell>& row : rows.value().rows) {
                const std::string& name = row[0].text;
                const Result<apply::FlowState> state = apply::FlowState::parse(row[1].text);
                const bool has_stopped = state && state.value().is_stopped();
                const auto is_it = [&name](const PlannedStep& step) {
                    return step.action != "unlisted" && sql::same_word(step.name, name);
                };
                if (has_stopped && sql::same_word(name, changed))
                    return ask_.console.fail(Exit::conflict, printable(concat(name, " has ", row[1].text)));
                if (has_stopped || std::ranges::none_of(steps_, is_it)) continue;
                is_building = has_waited_ = true;
                say_once("waiting for the build of " + printable(name));
            }
            if (is_building) is_stopped(-1, build_poll_ms);
        }
        return Exit::ok;
    }

    // The build of a replacement can fail, and somebody else can change a definition between two steps.
    Exit check_result() {
        if (const Exit planned = make_plan(); planned != Exit::ok) return planned;
        for (const PlannedStep& step : steps_)
            if (step.changes() || step.is_refused())
                return ask_.console.fail(Exit::conflict, printable(step.name) + " still differs from the file",
                                         "weir sql 'SELECT * FROM sys.changes ORDER BY time DESC LIMIT 5'");
        return say_it_matches();
    }

    Exit say_it_matches() const {
        ask_.console.say("the server matches the file");
        return Exit::ok;
    }

    const Asking& ask_;
    const ApplyOptions& options_;
    const std::string script_;
    std::string answer_;  // the last plan, as JSON
    std::vector<PlannedStep> steps_;
    std::string min_index_;  // of the last statement
    std::set<std::string> said_;
    bool has_waited_ = false;
};

Exit run_definitions(const Asking& ask, std::int64_t shard) {
    const Client::Outcome outcome = ask.client.get(concat("/v1/definitions?shard=", shard));
    if (!outcome.ok()) return report(ask.console, outcome.problem);
    const Json answer = parse_or_null(outcome.answer.body);
    if (!member(answer, "definitions").is_array())
        return report(ask.console, not_weir(ask.client.choice().address, outcome.answer));
    std::string script;
    for (const Json& name : member(answer, "connections"))
        append_all(script, "-- The connection ", printable(string_of(name)),
                   " is not in this file: weir connection set ", printable(string_of(name)), '\n');
    for (const Json& definition : member(answer, "definitions")) {
        if (!script.empty()) script += '\n';
        for (const Json& warning : member(definition, "warnings")) {
            ask.console.say("warning: ", printable(string_of(warning)));
            append_all(script, "-- Warning: ", printable(string_of(warning)), '\n');
        }
        const std::string kind = string_of(member(definition, "kind"));
        if (kind != "sink" && kind != "source" && kind != "dashboard") append_all(script, sql::own_dialect_mark, '\n');
        append_all(script, string_of(member(definition, "statement")), ";\n");
    }
    return script.empty() ? Exit::ok : print_foreign_lines(ask.console, script);
}

}  // namespace

void declare_definitions(Command& weir) {
    Command& definitions = weir.add("definitions", "print the pipeline's definitions as SQL");
    definitions.help = {
        "", "  weir definitions > pipeline.sql\n",
        "It prints streams, tables, views, sinks, sources and alerts, in the form that `weir apply` takes.\n"};
    definitions.is_minor = true;
    auto& shard = definitions.keep<std::int64_t>();
    definitions.option("--shard", &shard, "N", "the shard to print (default 0)").between(0, UINT16_MAX);
    definitions.asks([&shard](const Asking& ask) { return run_definitions(ask, shard); });
}

void declare_apply(Command& weir) {
    Command& apply = weir.add("apply", "make the server match a file of CREATE statements", Effect::destroy);
    apply.help = {"",
                  "  weir apply pipeline.sql --dry-run\n"
                  "  weir apply pipeline.sql\n"
                  "  weir apply pipeline.sql --allow-drop old_view,orders\n",
                  "It prints the plan, sends its statements, and waits for builds. After a failure, run it again.\n"
                  "Exit code 6: a step is refused, and nothing was sent. Exit code 7: a dry run found changes.\n"};
    auto& options = apply.keep<ApplyOptions>();
    apply.required("FILE", &options.file, "CREATE statements in any order; - reads them from stdin");
    apply.flag("--dry-run", &options.is_dry_run, "only print the plan");
    apply.flag("--careful", &options.is_careful, "refuse a definition that has a doubt");
    apply
        .option("--allow-drop", &options.allow_drop, "NAME,...",
                "objects that may be dropped, or lose columns, events or a MASK")
        .takes_one_word = true;
    apply.option("--shard", &options.shard, "N", "the shard that the file describes (default 0)")
        .between(0, UINT16_MAX);
    apply.with_output().asks([&options](const Asking& ask) {
        Result<std::string> script = read_script(options.file);
        if (!script) return ask.console.fail(Exit::usage, script.error().detail);
        return ApplyCommand(ask, options, std::move(script).value()).run();
    });
}

}  // namespace weir::cli

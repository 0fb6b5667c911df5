// `weir sink verify | resend | discard` and `weir source verify` each send an ALTER and print its result.
#include "base/encodings.h"
#include "base/json_text.h"
#include "base/number_text.h"
#include "base/text.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "definitions/connector_state.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <poll.h>
#include <sstream>
#include <utility>

namespace weir::cli {
namespace {

constexpr int letters_poll_ms = 200;
constexpr std::int64_t letters_patience_us = 30'000'000;

using apply::ConnectorState, apply::VerificationState;

// Whether a connector in this state does nothing until somebody resumes it.
bool is_halted(std::string_view state) {
    const std::optional<ConnectorState> known = parse_enum<ConnectorState>(state);
    return known == ConnectorState::paused || known == ConnectorState::stopped;
}

struct SinkLetters {
    std::int64_t kept = 0, waiting = 0;  // the second are among the first
    std::string state, error;            // of the sink
    std::string refusal;                 // the target's last message
};

class ConnectorCommand {
  public:
    // `noun` is "sink" or "source".
    ConnectorCommand(const Asking& ask, std::string noun, const std::string& name)
        : console_(ask.console), client_(ask.client), noun_(std::move(noun)), name_(name) {}

    // These report a failure, and leave its code in `failure`.
    bool alter(const char* how) {
        return run(concat("ALTER ", noun_, ' ', in_sql_quotes(name_, '"'), ' ', how)).has_value();
    }

    // Returns the last verification by column, with the connector's own state and error. Empty: it has none.
    std::optional<std::map<std::string, std::string>> verification() {
        const std::optional<RowSet> answer = run(concat(
            "SELECT v.*, s.state AS own_state, s.error AS own_error FROM sys.", noun_, "_verifications v JOIN sys.",
            noun_, "s s ON s.name = v.", noun_, " WHERE s.name = ", in_sql_quotes(name_, '\'')));
        if (!answer) return std::nullopt;
        std::map<std::string, std::string> row;
        for (std::size_t c = 0; !answer->rows.empty() && c < answer->names.size(); c++)
            row[answer->names[c]] = answer->rows[0][c].text;
        return row;
    }

    std::optional<SinkLetters> letters() {
        const std::string name = in_sql_quotes(name_, '\''),
                          of_sink = " FROM sys.sink_dead_letters WHERE sink = " + name;
        const std::optional<RowSet> answer =
            run(concat("SELECT dead_letters, (SELECT count(*)", of_sink, " AND resending), state, error, (SELECT error",
                       of_sink, " ORDER BY time DESC LIMIT 1) FROM sys.sinks WHERE name = ", name));
        if (!answer) return std::nullopt;
        if (answer->rows.empty() || answer->names.size() != 5) return SinkLetters();
        const std::vector<Cell>& row = answer->rows[0];
        return SinkLetters{leading_number<std::int64_t>(row[0].text), leading_number<std::int64_t>(row[1].text),
                           row[2].text, row[3].text, row[4].text};
    }

    Exit failure = Exit::ok;

  private:
    std::optional<RowSet> run(const std::string& statement) {
        const Client::Outcome answer = client_.post("/v1/sql", "text/plain", statement);
        const Result<RowSet> rows = parse_sql_answer(answer.answer.body);
        if (answer.ok() && rows) return rows.value();
        failure = report(console_, answer.ok() ? not_weir(client_.choice().address, answer.answer) : answer.problem);
        return std::nullopt;
    }

    const Console& console_;
    Client& client_;
    const std::string noun_;
    const std::string& name_;
};

// Waits while the sink makes progress. Exit::partial: some were refused again, or still wait.
Exit run_sink_resend(const Asking& ask, const std::string& name) {
    ConnectorCommand sink(ask, "sink", name);
    const std::optional<SinkLetters> before = sink.letters();
    if (!before || !sink.alter("RESEND DEAD LETTERS")) return sink.failure;
    std::int64_t waiting = before->waiting;
    for (std::int64_t moved_us = ask.console.clock->monotonic_us(); true; ::poll(nullptr, 0, letters_poll_ms)) {
        const std::optional<SinkLetters> next = sink.letters();
        if (!next) return sink.failure;
        if (std::exchange(waiting, next->waiting) != next->waiting) moved_us = ask.console.clock->monotonic_us();
        if (waiting == 0 || is_halted(next->state) ||
            ask.console.clock->monotonic_us() - moved_us > letters_patience_us)
            break;
    }
    // The two counts come from two system tables, which a query reads one after the other. If the sink finished in
    // between, the last poll has counted written rows as kept. So the result comes from one more poll.
    const std::optional<SinkLetters> after = sink.letters();
    if (!after) return sink.failure;
    const SinkLetters& now = *after;
    const std::int64_t written = std::max<std::int64_t>(before->kept - now.kept, 0);
    print_object(ask.console,
                 json_object({{"written", written}, {"refused", now.kept - now.waiting}, {"waiting", now.waiting}}),
                 ask.format);
    if (now.kept > now.waiting) ask.console.say("refused again: " + printable(now.refusal));
    if (now.waiting > 0)
        ask.console.say("the sink writes the rest when it can; its state is " +
                        printable(now.state + (now.error.empty() ? "" : ": " + now.error)));
    return now.kept > 0 ? Exit::partial : Exit::ok;
}

Exit run_sink_discard(const Asking& ask, const std::string& name) {
    ConnectorCommand sink(ask, "sink", name);
    const std::optional<SinkLetters> before = sink.letters();
    if (!before || !sink.alter("DISCARD DEAD LETTERS")) return sink.failure;
    return print_object(ask.console, json_object({{"discarded", before->kept}}), ask.format);
}

// Waits for as long as the connector runs. Exit::partial: there are differences or unchecked rows.
Exit run_verify(const Asking& ask, const std::string& noun, const std::string& name) {
    ConnectorCommand connector(ask, noun, name);
    auto before = connector.verification();
    if (!before || !connector.alter("VERIFY")) return connector.failure;
    std::map<std::string, std::string> now;
    std::optional<VerificationState> outcome;
    for (std::int64_t ran_us = ask.console.clock->monotonic_us(); true; ::poll(nullptr, 0, letters_poll_ms)) {
        const auto next = connector.verification();
        if (!next) return connector.failure;
        now = *next;
        outcome = parse_enum<VerificationState>(now["state"]);
        const bool is_pending = outcome == VerificationState::waiting || outcome == VerificationState::running;
        if (now["number"] != (*before)["number"] && !is_pending) break;
        const std::string& state = now["own_state"];
        const std::optional<ConnectorState> known = parse_enum<ConnectorState>(state);
        if (known == ConnectorState::running || known == ConnectorState::copying)
            ran_us = ask.console.clock->monotonic_us();
        if (is_halted(state) || ask.console.clock->monotonic_us() - ran_us > letters_patience_us)
            return report(
                ask.console,
                problem_of({Errc::conflict, concat("only a running ", noun, " can be verified, and this one is ", state,
                                                   now["own_error"].empty() ? "" : ": ", now["own_error"])}));
    }
    if (now["state"].empty()) return report(ask.console, problem_of({Errc::not_found, "the " + noun + " was dropped"}));
    if (outcome == VerificationState::failed)
        return report(ask.console,
                      problem_of({Errc::conflict, concat("the ", noun, " could not be verified: ", now["error"])}));
    Json totals = Json::object();
    for (const char* count : {"rows", "target_rows", "missing", "extra", "changed", "unchecked"})
        totals[count] = leading_number<std::int64_t>(now[count]);
    const bool is_json = ask.format == OutputFormat::json;
    for (const char* list : {"differences", "notes"}) {
        if (is_json) totals[list] = Json::array();
        std::istringstream lines(now[list]);
        for (std::string line; std::getline(lines, line);)
            is_json ? totals[list].push_back(line) : ask.console.say(printable(line));
    }
    print_object(ask.console, to_text(totals), ask.format);
    if (outcome == VerificationState::unchecked && !is_json)
        ask.console.say("no difference was found, but some rows could not be checked");
    return outcome == VerificationState::equal ? Exit::ok : Exit::partial;
}

}  // namespace

void declare_sink(Command& weir) {
    Command& sink = weir.add("sink", "verify a target, or resend refused rows");
    sink.help = {"verify NAME | resend NAME | discard NAME",
                 "  weir sink verify orders_pg\n"
                 "  weir sql 'SELECT sink, data, error FROM sys.sink_dead_letters'\n"
                 "  weir sink resend orders_pg\n",
                 "Sinks are created and listed in SQL: weir sql 'SHOW SINKS'. For a view or table, resend writes the\n"
                 "current row of each key. Exit code 7: some rows were refused again, or still wait; they are kept.\n"
                 "After verify, it means that the target differs, or that some rows could not be checked.\n"};
    sink.is_minor = true;
    auto& name = sink.keep<std::string>();

    const auto add = [&](const char* part, const char* summary, Effect effect, auto run) {
        Command& command = sink.add(part, summary, effect);
        command.required("NAME", &name, "name of the sink");
        command.with_output().asks([&name, run](const Asking& ask) { return run(ask, name); });
    };
    add("verify", "compare a sink's target with its stream, view or table", Effect::write,
        [](const Asking& ask, const std::string& of) { return run_verify(ask, "sink", of); });
    add("resend", "write a sink's dead letters to its target again", Effect::write, run_sink_resend);
    add("discard", "delete a sink's dead letters", Effect::destroy, run_sink_discard);
}

void declare_source(Command& weir) {
    Command& source = weir.add("source", "compare a source's mirrors with their database or with Kafka");
    source.help = {"verify NAME", "  weir source verify shop\n",
                   "Sources are created and listed in SQL: weir sql 'SHOW SOURCES'. Exit code 7: a mirror differs,\n"
                   "or some rows could not be checked, such as those that changed during the verification.\n"
                   "RESUME SOURCE name FROM BEGINNING repairs a mirror that differs.\n"};
    source.is_minor = true;
    auto& name = source.keep<std::string>();

    Command& verify =
        source.add("verify", "compare a source's mirrors with their tables in PostgreSQL or MySQL", Effect::write);
    verify.required("NAME", &name, "name of the source");
    verify.with_output().asks([&name](const Asking& ask) { return run_verify(ask, "source", name); });
}

}  // namespace weir::cli

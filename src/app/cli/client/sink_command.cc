// `weir sink resend | discard NAME`: ALTER SINK, and what became of the dead letters.
#include "base/encodings.h"
#include "base/number_text.h"
#include "base/text.h"
#include "cli/command.h"
#include "cli/detail/json.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <poll.h>

namespace weir::cli {
namespace {

constexpr int letters_poll_ms = 200;
constexpr std::int64_t letters_patience_us = 30'000'000;

struct SinkLetters {
    std::int64_t kept = 0, waiting = 0;  // the second are among the first
    std::string state, error;            // of the sink
    std::string refusal;                 // the target's last message
};

class SinkCommand {
  public:
    SinkCommand(const Console& console, Client& client, const std::string& name)
        : console_(console), client_(client), name_(name) {}

    // These report a failure, and leave its code in `failure`.
    bool alter(const char* verb) {
        return run("ALTER SINK " + in_sql_quotes(name_, '"') + ' ' + verb + " DEAD LETTERS").has_value();
    }

    std::optional<SinkLetters> letters() {
        const std::string name = in_sql_quotes(name_, '\''),
                          of_sink = " FROM sys.sink_dead_letters WHERE sink = " + name;
        const std::optional<RowSet> answer =
            run("SELECT dead_letters, (SELECT count(*)" + of_sink + " AND resending), state, error, (SELECT error" +
                of_sink + " ORDER BY time DESC LIMIT 1) FROM sys.sinks WHERE name = " + name);
        if (!answer) return std::nullopt;
        if (answer->rows.empty() || answer->names.size() != 5) return SinkLetters();
        const auto text = [&row = answer->rows[0]](std::size_t at) {
            return row[at].kind == Cell::Kind::null ? "" : row[at].text;
        };
        return SinkLetters{leading_number<std::int64_t>(text(0)), leading_number<std::int64_t>(text(1)), text(2),
                           text(3), text(4)};
    }

    void print(const Json& totals, OutputFormat format) const {
        const std::string text = to_text(totals);
        console_.write(format == OutputFormat::json ? text + "\n" : format_rows(parse_object(text).value(), format));
        console_.flush();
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
    const std::string& name_;
};

// Waits while the sink makes progress. Exit::partial: some were refused again, or still wait.
Exit run_sink_resend(const Asking& ask, const std::string& name) {
    SinkCommand sink(ask.console, ask.client, name);
    const std::optional<SinkLetters> before = sink.letters();
    if (!before || !sink.alter("RESEND")) return sink.failure;
    SinkLetters now = *before;
    for (std::int64_t moved_us = ask.console.clock->monotonic_us(); true; ::poll(nullptr, 0, letters_poll_ms)) {
        const std::optional<SinkLetters> next = sink.letters();
        if (!next) return sink.failure;
        if (next->waiting != now.waiting) moved_us = ask.console.clock->monotonic_us();
        now = *next;
        if (now.waiting == 0 || now.state == "paused" || now.state == "stopped" ||
            ask.console.clock->monotonic_us() - moved_us > letters_patience_us)
            break;
    }
    sink.print({{"written", std::max<std::int64_t>(before->kept - now.kept, 0)},
                {"refused", now.kept - now.waiting},
                {"waiting", now.waiting}},
               ask.format);
    if (now.kept > now.waiting) ask.console.say("refused again: " + printable(now.refusal));
    if (now.waiting > 0)
        ask.console.say("the sink writes the rest when it can; its state is " +
                        printable(now.state + (now.error.empty() ? "" : ": " + now.error)));
    return now.kept > 0 ? Exit::partial : Exit::ok;
}

Exit run_sink_discard(const Asking& ask, const std::string& name) {
    SinkCommand sink(ask.console, ask.client, name);
    const std::optional<SinkLetters> before = sink.letters();
    if (!before || !sink.alter("DISCARD")) return sink.failure;
    sink.print({{"discarded", before->kept}}, ask.format);
    return Exit::ok;
}

}  // namespace

void declare_sink(Command& weir) {
    Command& sink = weir.add("sink", "resend or discard the rows that a sink's target has refused");
    sink.help = {"resend NAME | discard NAME",
                 "  weir sql 'SELECT sink, data, error FROM sys.sink_dead_letters'\n"
                 "  weir sink resend orders_pg\n",
                 "Sinks are created and listed in SQL: weir sql 'SHOW SINKS'. For a view or table, resend writes the\n"
                 "current row of each key. Exit code 7: some rows were refused again, or still wait; they are kept.\n"};
    sink.is_minor = true;
    auto& name = sink.keep<std::string>();

    Command& resend = sink.add("resend", "write a sink's dead letters to its target again", Effect::write);
    resend.required("NAME", &name, "name of the sink");
    resend.with_output().asks([&](const Asking& ask) { return run_sink_resend(ask, name); });

    Command& discard = sink.add("discard", "delete a sink's dead letters", Effect::destroy);
    discard.required("NAME", &name, "name of the sink");
    discard.with_output().asks([&](const Asking& ask) { return run_sink_discard(ask, name); });
}

}  // namespace weir::cli

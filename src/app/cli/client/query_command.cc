#include "cli/client/query_command.h"

#include "auth/token.h"
#include "base/encodings.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "sql/statement.h"

#include <utility>
#include <vector>

namespace weir::cli {
namespace {

constexpr std::size_t sql_shown_bytes = 60;  // of one line, in a table

std::string path_of(const std::string& name) {
    return "/v1/queries/" + percent_encoded(name);
}

Exit not_understood(const Console& console) {
    return console.fail(Exit::failed, "the server's answer is not a saved query");
}

// SQL on one line, as far as a table shows it.
std::string one_line(const std::string& sql) {
    std::string out;
    for (const char c : sql) {
        const bool is_space = c == ' ' || c == '\n' || c == '\t' || c == '\r';
        if (!is_space) out += c;
        if (is_space && !out.empty() && out.back() != ' ') out += ' ';
    }
    if (out.size() <= sql_shown_bytes) return out;
    return concat(cut_utf8(out, sql_shown_bytes), "...");
}

Exit print_queries(const Console& console, const Json& queries, OutputFormat format) {
    const bool is_table = format == OutputFormat::table;
    RowSet rows;
    rows.names = is_table ? std::vector<std::string>{"name", "description", "sql"}
                          : std::vector<std::string>{"name", "sql", "description", "created_at", "updated_at"};
    for (const Json& query : queries) {
        std::vector<Cell>& row = rows.rows.emplace_back();
        for (const std::string& name : rows.names) {
            std::string text = string_of(member(query, name.c_str()));
            row.push_back(text_cell(is_table && name == "sql" ? one_line(text) : std::move(text)));
        }
    }
    return print_rows(console, rows, format);
}

// Only the query's own address applies the types, defaults and checks of its parameters.
Exit run_with_arguments(const Console& console, Client& client, const std::string& name,
                        std::span<const std::string> arguments, const SqlOptions& options) {
    std::string path = path_of(name) + "/rows";
    char separator = '?';
    const auto add = [&](std::string_view key, std::string_view value) {
        append_all(path, std::exchange(separator, '&'), percent_encoded(key), '=', percent_encoded(value));
    };
    if (options.requires_current) add("require_current", "true");
    if (options.allows_stale) add("allow_stale", "true");
    if (options.timeout_ms > 0) add("weir.timeout_ms", std::to_string(options.timeout_ms));
    // A token has a row limit of its own, and takes no other.
    const bool is_token = client.choice().api_key.starts_with(auth::token_prefix);
    const std::int64_t rows_max = is_token ? options.rows_max : rows_to_print(console, options);
    if (rows_max > 0) add("weir.max_rows", std::to_string(rows_max));
    if (!options.time_zone.empty()) add("weir.time_zone", options.time_zone);
    for (const std::string& argument : arguments) {
        const std::size_t equals = argument.find('='), start = argument.starts_with(':') ? 1 : 0;
        if (equals == std::string::npos)
            return console.fail(Exit::usage, concat("expected PARAMETER=VALUE, but got ", printable(argument)));
        add(argument.substr(start, equals - start), argument.substr(equals + 1));
    }
    client.set_read_timeout_ms(silence_max_ms(options));
    bool is_torn = false;
    const Client::Outcome outcome = print_saved_answer(console, client, path, options.format, is_torn);
    if (!outcome.ok() && !is_torn) return report(console, outcome.problem);
    if (options.format == OutputFormat::json) console.write("\n");
    return say_outcome(console, outcome, "", 1);
}

}  // namespace

Exit run_query_list(const Console& console, Client& client, OutputFormat format) {
    const Client::Outcome answer = client.get("/v1/queries");
    if (!answer.ok()) return report(console, answer.problem);
    if (format == OutputFormat::json) return print_lines(console, answer.answer.body);
    const Json queries = member(parse_or_null(answer.answer.body), "queries");
    if (!queries.is_array()) return not_understood(console);
    print_queries(console, queries, format);
    if (queries.empty() && format == OutputFormat::table)
        console.say("no query is saved yet; weir query save NAME 'SELECT ...' saves one");
    return Exit::ok;
}

Exit run_query_show(const Console& console, Client& client, const std::string& name, OutputFormat format) {
    const Client::Outcome answer = client.get(path_of(name));
    if (!answer.ok()) return report(console, answer.problem);
    const Json query = parse_or_null(answer.answer.body);
    if (!member(query, "sql").is_string()) return not_understood(console);
    if (format == OutputFormat::json) return print_lines(console, answer.answer.body);
    if (format != OutputFormat::table) return print_queries(console, Json::array({query}), format);
    const std::string description = string_of(member(query, "description"));
    if (!description.empty()) console.say(printable(description));
    return print_foreign_lines(console, string_of(member(query, "sql")));
}

Exit run_query_save(const Console& console, Client& client, const std::string& name, const std::string& description,
                    const SqlOptions& options) {
    const Result<std::string> sql = script_of(options);
    if (!sql) return console.fail(Exit::usage, sql.error().detail);
    const Json body = {{"sql", sql.value()}, {"description", description}};
    const Client::Outcome answer = client.put(path_of(name), "application/json", to_text(body));
    if (!answer.ok()) return report(console, answer.problem);
    const Json saved = parse_or_null(answer.answer.body);
    for (const Json& warning : member(saved, "warnings"))
        console.say("warning: " + printable(string_of(warning)));
    console.say("saved; weir query run " + name);
    return Exit::ok;
}

Exit run_query_remove(const Console& console, Client& client, const std::string& name) {
    return run_remove(console, client, path_of(name));
}

Exit run_query(const Console& console, Client& client, const std::string& name, SqlOptions options,
               std::span<const std::string> arguments) {
    if (!arguments.empty()) return run_with_arguments(console, client, name, arguments, options);
    const Client::Outcome answer = client.get(path_of(name) + "?bindings=true");
    // A limited or a per-customer key may run a query, but it may not read the query's SQL.
    if (!answer.ok() && (answer.problem.exit == Exit::not_found || answer.answer.status == 403))
        return run_with_arguments(console, client, name, {}, options);
    if (!answer.ok()) return report(console, answer.problem);
    const Json query = parse_or_null(answer.answer.body);
    if (!member(query, "sql").is_string()) return not_understood(console);
    options.statement = string_of(member(query, "sql"));
    options.binding = string_of(member(member(query, "bindings"), options.statement.c_str()));
    // Servers before this version kept any statement, and it would run with the key of who asks.
    if (const Status reads = sql::check_reads(options.statement); !reads) {
        return report(console, problem_of(make_error(Errc::invalid_argument,
                                                     "nothing was run, because a saved query must be read-only: ",
                                                     reads.error().detail, "; weir query show ", name, " shows it")));
    }
    if (!sql::parameters_in(options.statement).empty()) return run_with_arguments(console, client, name, {}, options);
    return run_sql(console, client, options);
}

void declare_query(Command& weir) {
    Command& query = weir.add("query", "save queries and run them by name");
    query.help = {
        "ls | show NAME | save NAME 'STATEMENT' | rm NAME | run NAME",
        "  weir query save by_status 'SELECT status, count(*) FROM access GROUP BY 1'\n"
        "  weir query run by_status -o csv\n"
        "  weir query run top_pages site=42\n"
        "  weir query save top -f top.sql --description 'the busiest paths'\n"
        "  weir query show top > top.sql\n",
        "Saved queries are read-only. They are stored on the server, so the web UI and all users see the same ones.\n"
        "To set parameters, add PARAMETER=VALUE to `run`. Repeat the name for a list.\n"};
    auto &name = query.keep<std::string>(), &description = query.keep<std::string>(),
         &timeout = query.keep<std::string>();
    auto& options = query.keep<SqlOptions>();
    const auto add_named = [&](const char* part, const char* summary, Effect effect) -> Command& {
        Command& command = query.add(part, summary, effect);
        command.required("NAME", &name, "name of the query");
        return command;
    };
    Command& list = query.add("ls", "list the saved queries");
    list.with_output().asks([](const Asking& ask) { return run_query_list(ask.console, ask.client, ask.format); });

    Command& show = add_named("show", "print the SQL of a saved query", Effect::read);
    show.with_output().asks_about(
        name, [&](const Asking& ask) { return run_query_show(ask.console, ask.client, name, ask.format); });

    Command& save = add_named("save", "save a query, replacing any with the same name", Effect::write);
    save.optional("STATEMENT", &options.statement, "the SQL; - reads it from stdin");
    save.option("-f,--file", &options.file, "FILE", "read the SQL from FILE");
    save.option("--description", &description, "TEXT", "what the query is for");
    save.asks_about(name, [&](const Asking& ask) -> Result<Exit> {
        if (options.statement.empty() == options.file.empty())
            return Error{Errc::invalid_argument, "expected either 'STATEMENT', -f FILE or -"};
        return run_query_save(ask.console, ask.client, name, description, options);
    });

    Command& remove = add_named("rm", "delete a saved query", Effect::destroy);
    remove.asks_about(name, [&](const Asking& ask) { return run_query_remove(ask.console, ask.client, name); });

    Command& run = add_named("run", "run a saved query", Effect::read);
    auto& arguments = query.keep<std::vector<std::string>>();
    run.optional("PARAMETER=VALUE", &arguments, "the value of a parameter; repeat the name for a list");
    auto& customer = query.keep<std::optional<std::string>>();
    run.option(
        "--customer", [&customer](const std::string& id) { customer = id; }, "ID",
        "show the rows that a token of this customer gets");
    add_query_limits(run, options, timeout);
    run.with_output().asks_about(name, [&](const Asking& ask) -> Result<Exit> {
        options.format = ask.format;
        if (!timeout.empty()) options.timeout_ms = TRY(duration_of(timeout, "--timeout"));
        if (customer) arguments.push_back("weir.customer=" + *customer);
        return run_query(ask.console, ask.client, name, options, arguments);
    });
}

}  // namespace weir::cli

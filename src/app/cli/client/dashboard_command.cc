// `weir dashboard ls|export|import|rm`: the dashboards of the web page, as JSON files.
#include "base/encodings.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"
#include "sql/statement.h"

#include <string>

namespace weir::cli {
namespace {

std::string dashboard_path(const std::string& name) {
    return "/v1/dashboards/" + percent_encoded(name);
}

Exit run_dashboard_list(const Asking& ask) {
    SqlOptions options;
    options.format = ask.format;
    options.statement =
        "SELECT name, title, json_array_length(tiles) AS tiles, updated_at FROM sys.dashboards ORDER BY name";
    return run_sql(ask.console, ask.client, options);
}

Result<Exit> run_dashboard_export(const Asking& ask, const std::string& name) {
    TRY(sql::check_name(name));
    const Client::Outcome answer = ask.client.get(dashboard_path(name));
    if (!answer.ok()) return report(ask.console, answer.problem);
    const Result<Json> parsed = parse_json(answer.answer.body);
    if (!parsed || !member(parsed.value(), "tiles").is_array()) {
        ask.console.error("the server's answer is not a dashboard");
        return Exit::failed;
    }
    Json file = Json::object();
    for (const char* key : {"title", "columns", "range", "variables", "tiles"})
        if (!member(parsed.value(), key).is_null()) file[key] = member(parsed.value(), key);
    // A terminal gets ASCII only: text that somebody else saved must not move the cursor.
    ask.console.write(file.dump(2, ' ', ask.console.out_is_terminal, Json::error_handler_t::replace) + '\n');
    ask.console.flush();
    return Exit::ok;
}

Result<Exit> run_dashboard_import(const Asking& ask, const std::string& name, const std::string& file) {
    TRY(sql::check_name(name));
    const Result<std::string> text = read_script(file);
    if (!text) {
        ask.console.error(text.error().detail);
        return Exit::usage;
    }
    const Client::Outcome answer = ask.client.put(dashboard_path(name), "application/json", text.value());
    if (!answer.ok()) return report(ask.console, answer.problem);
    ask.console.say("imported; the page shows it at /dashboards/" + name);
    return Exit::ok;
}

Result<Exit> run_dashboard_remove(const Asking& ask, const std::string& name) {
    TRY(sql::check_name(name));
    const Client::Outcome answer = ask.client.remove(dashboard_path(name));
    return answer.ok() ? Exit::ok : report(ask.console, answer.problem);
}

}  // namespace

void declare_dashboard(Command& weir) {
    Command& dashboard = weir.add("dashboard", "list, export and import dashboards");
    dashboard.help = {"ls | export NAME | import NAME FILE | rm NAME",
                      "  weir dashboard ls\n"
                      "  weir dashboard export shop > shop.json\n"
                      "  weir dashboard import shop shop.json\n",
                      "Dashboards are stored on the server. The web UI shows and edits them.\n"};
    dashboard.is_minor = true;
    auto &name = dashboard.keep<std::string>(), &file = dashboard.keep<std::string>();
    dashboard.add("ls", "list the dashboards").with_output().asks(run_dashboard_list);
    Command& print = dashboard.add("export", "print a dashboard as JSON");
    Command& read = dashboard.add("import", "create or replace a dashboard from JSON", Effect::write);
    Command& remove = dashboard.add("rm", "delete a dashboard", Effect::destroy);
    for (Command* part : {&print, &read, &remove})
        part->required("NAME", &name, "name of the dashboard");
    read.required("FILE", &file, "the JSON; - reads it from stdin");
    print.asks([&](const Asking& ask) { return run_dashboard_export(ask, name); });
    read.asks([&](const Asking& ask) { return run_dashboard_import(ask, name, file); });
    remove.asks([&](const Asking& ask) { return run_dashboard_remove(ask, name); });
}

}  // namespace weir::cli

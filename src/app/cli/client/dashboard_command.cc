// `weir dashboard ls|export|import|rm`: the dashboards of the web page, as JSON files.
#include "base/encodings.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"

#include <string>

namespace weir::cli {
namespace {

std::string dashboard_path(const std::string& name) {
    return "/v1/dashboards/" + percent_encoded(name);
}

Exit run_dashboard_list(const Asking& ask) {
    return run_select(
        ask, "SELECT name, title, json_array_length(tiles) AS tiles, updated_at FROM sys.dashboards ORDER BY name");
}

Exit run_dashboard_export(const Asking& ask, const std::string& name) {
    const Client::Outcome answer = ask.client.get(dashboard_path(name));
    if (!answer.ok()) return report(ask.console, answer.problem);
    const Json dashboard = parse_or_null(answer.answer.body);
    if (!member(dashboard, "tiles").is_array())
        return ask.console.fail(Exit::failed, "the server's answer is not a dashboard");
    Json file = Json::object();
    for (const char* key : {"title", "columns", "range", "time_zone", "variables", "tiles"})
        if (!member(dashboard, key).is_null()) file[key] = member(dashboard, key);
    // A terminal gets ASCII only: text that somebody else saved must not move the cursor.
    return print_lines(ask.console, json_text(file, 2, ask.console.out_is_terminal));
}

Exit run_dashboard_import(const Asking& ask, const std::string& name, const std::string& file) {
    const Result<std::string> text = read_script(file);
    if (!text) return ask.console.fail(Exit::usage, text.error().detail);
    const Client::Outcome answer = ask.client.put(dashboard_path(name), "application/json", text.value());
    if (!answer.ok()) return report(ask.console, answer.problem);
    ask.console.say("imported; the page shows it at /dashboards/" + name);
    return Exit::ok;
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
    print.asks_about(name, [&](const Asking& ask) { return run_dashboard_export(ask, name); });
    read.asks_about(name, [&](const Asking& ask) { return run_dashboard_import(ask, name, file); });
    remove.asks_about(name,
                      [&](const Asking& ask) { return run_remove(ask.console, ask.client, dashboard_path(name)); });
}

}  // namespace weir::cli

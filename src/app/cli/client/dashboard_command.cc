#include "cli/client/dashboard_command.h"

#include "base/encodings.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"

#include <string>

namespace weir::cli {
namespace {

std::string dashboard_path(const std::string& name) {
    return "/v1/dashboards/" + percent_encoded(name);
}

}  // namespace

Exit run_dashboard_list(const Console& console, Client& client, OutputFormat format) {
    SqlOptions options;
    options.format = format;
    options.statement =
        "SELECT name, title, json_array_length(tiles) AS tiles, updated_at FROM sys.dashboards ORDER BY name";
    return run_sql(console, client, options);
}

Exit run_dashboard_export(const Console& console, Client& client, const std::string& name) {
    const Client::Outcome answer = client.get(dashboard_path(name));
    if (!answer.ok()) return report(console, answer.problem);
    const Result<Json> parsed = parse_json(answer.answer.body);
    if (!parsed || !member(parsed.value(), "tiles").is_array()) {
        console.error("the server's answer is not a dashboard");
        return Exit::failed;
    }
    Json file = Json::object();
    for (const char* key : {"title", "columns", "tiles"})
        if (!member(parsed.value(), key).is_null()) file[key] = member(parsed.value(), key);
    // A terminal gets ASCII only: text that somebody else saved must not move the cursor.
    console.write(file.dump(2, ' ', console.out_is_terminal, Json::error_handler_t::replace) + '\n');
    console.flush();
    return Exit::ok;
}

Exit run_dashboard_import(const Console& console, Client& client, const std::string& name, const std::string& file) {
    const Result<std::string> text = read_script(file);
    if (!text) {
        console.error(text.error().detail);
        return Exit::usage;
    }
    const Client::Outcome answer = client.put(dashboard_path(name), "application/json", text.value());
    if (!answer.ok()) return report(console, answer.problem);
    console.say("imported; the page shows it at /dashboards/" + name);
    return Exit::ok;
}

Exit run_dashboard_remove(const Console& console, Client& client, const std::string& name) {
    const Client::Outcome answer = client.remove(dashboard_path(name));
    return answer.ok() ? Exit::ok : report(console, answer.problem);
}

}  // namespace weir::cli

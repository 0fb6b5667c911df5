#include "cli/client/group_command.h"

#include "base/encodings.h"
#include "base/text.h"
#include "cli/detail/json.h"

#include <initializer_list>
#include <string_view>
#include <utility>

namespace weir::cli {
namespace {

std::string group_path(const std::string& name) {
    return "/v1/groups/" + percent_encoded(name);
}

// A row for each object of the answer's member `list`.
Exit print_group_rows(const Console& console, const Client& client, const Client::Outcome& outcome, const char* list,
                      std::initializer_list<const char*> columns, OutputFormat format) {
    if (!outcome.ok()) return report(console, outcome.problem);
    const Result<Json> answer = parse_json(outcome.answer.body);
    if (!answer || !member(answer.value(), list).is_array())
        return report(console, not_weir(client.choice().address, outcome.answer));
    const auto is_time = [format](std::string_view name) { return format == OutputFormat::table && name == "lag_ms"; };
    RowSet rows;
    for (const char* name : columns)
        rows.names.emplace_back(is_time(name) ? "lag (time)" : name);
    for (const Json& object : member(answer.value(), list)) {
        std::vector<Cell>& row = rows.rows.emplace_back();
        for (const char* name : columns) {
            const Json& value = member(object, name);
            row.push_back(is_time(name) && value.is_number()
                              ? Cell{Cell::Kind::number, people_duration_ms(value.get<double>())}
                              : cell_of(value));
        }
    }
    console.write(format_rows(rows, format, console.line_width_max()));
    console.flush();
    return Exit::ok;
}

}  // namespace

Exit run_group_list(const Console& console, Client& client, OutputFormat format) {
    return print_group_rows(console, client, client.get("/v1/groups"), "groups",
                            {"name", "state", "members", "streams", "lag", "lag_ms"}, format);
}

Exit run_group_info(const Console& console, Client& client, const std::string& name, OutputFormat format) {
    return print_group_rows(console, client, client.get(group_path(name)), "offsets",
                            {"stream", "partition", "committed", "end_offset", "lag", "lag_ms", "member"}, format);
}

Exit run_group_reset(const Console& console, Client& client, const GroupReset& reset, OutputFormat format) {
    if (reset.to.empty() == reset.offset.empty()) {
        console.error("give either --to or --offset", "weir group --help");
        return Exit::usage;
    }
    std::string path = group_path(reset.name) + "/reset?dry_run=" + (reset.dry_run ? "true" : "false");
    for (const auto& [name, value] : {std::pair{"to", &reset.to},
                                      {"offset", &reset.offset},
                                      {"stream", &reset.stream},
                                      {"partition", &reset.partition}})
        if (!value->empty()) path += std::string("&") + name + '=' + percent_encoded(*value);
    const Exit exit = print_group_rows(console, client, client.post(path, "application/json", ""), "offsets",
                                       {"stream", "partition", "before", "committed", "lag"}, format);
    if (exit == Exit::ok && reset.dry_run) console.say("dry run: nothing was changed");
    return exit;
}

Exit run_group_remove(const Console& console, Client& client, const std::string& name) {
    const Client::Outcome answer = client.remove(group_path(name));
    return answer.ok() ? Exit::ok : report(console, answer.problem);
}

}  // namespace weir::cli

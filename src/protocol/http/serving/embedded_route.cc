// GET /v1/dashboards/{dashboard}/embedded: a dashboard for a token's holder. It has the layout without any SQL, the
// rows of a tile (`tile=N`), or the choices of a variable (`choices=NAME`). Values come as `range` and `v.NAME`.
#include "base/json.h"
#include "definitions/object_json.h"
#include "http/detail/read_wait.h"
#include "http/serving/endpoint.h"
#include "http/serving/tiles.h"

#include <string>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

using apply::DashboardMember;

Result<Endpoint> endpoint_of_item(const apply::CatalogObject& dashboard, const Json& item) {
    const std::vector<apply::DeclaredParameter> declared = TRY(read_choices(dashboard, {}, nullptr, 0)).declared;
    Endpoint endpoint = TRY(Endpoint::of(item.value("sql", ""), declared));
    TRY(check_variables_declared(endpoint, declared));
    return endpoint;
}

// Replaces the SQL of a tile or a variable by the names of the parameters that the holder may choose.
Status hide_sql(const auth::Grant& grant, OrderedJson& item) {
    if (!item.contains("sql")) return {};
    OrderedJson names = OrderedJson::array();
    const Endpoint endpoint = TRY(Endpoint::of(item.value("sql", ""), {}));
    for (const apply::DeclaredParameter& one : endpoint.parameters)
        if (grant.fixed_value(one.name) == nullptr) names.push_back(one.name);
    item.erase("sql");
    item.erase("form");  // it says as much as the SQL
    item["parameters"] = std::move(names);
    return {};
}

Result<Answer> embedded_layout(const auth::Grant& grant, const apply::CatalogObject& dashboard) {
    OrderedJson layout = apply::json_of_object(*apply::find_catalog_kind("dashboard"), dashboard.body);
    for (OrderedJson& tile : layout["tiles"])
        TRY(hide_sql(grant, tile));
    OrderedJson variables = OrderedJson::array();
    for (OrderedJson& variable : layout["variables"]) {
        if (grant.fixed_value(variable.value("name", "")) != nullptr) continue;
        TRY(hide_sql(grant, variable));
        variables.push_back(std::move(variable));
    }
    layout["variables"] = std::move(variables);
    return Answer{.body = json_text(layout) + '\n'};
}

Result<std::string> asked_sql(const auth::Grant& grant, const apply::CatalogObject& dashboard, const Parameters& url) {
    if (const auto name = parameter(url, "choices")) {
        for (const Json& variable : dashboard_list(dashboard, DashboardMember::variables))
            if (variable.value("name", "") == *name && variable.contains("sql") && grant.fixed_value(*name) == nullptr)
                return variable.value("sql", "");
        return bad_input("parameter choices must name a variable that has choices");
    }
    const Json tiles = dashboard_list(dashboard, DashboardMember::tiles);
    const auto tile = parse_unsigned(parameter(url, "tile").value_or(""), std::ssize(tiles) - 1);
    if (!tile) return bad_input(concat("parameter tile must be a number below ", tiles.size()));
    return tiles[static_cast<std::size_t>(*tile)].value("sql", "");
}

}  // namespace

Json dashboard_list(const apply::CatalogObject& dashboard, std::size_t member) {
    return dashboard.body[member].empty() ? Json::array() : json_or_discarded<Json>(dashboard.body[member]);
}

Result<std::vector<HoldersQuery>> dashboard_queries(const auth::Grant& grant, const apply::CatalogObject& dashboard) {
    std::vector<HoldersQuery> all;
    const auto add = [&](const std::string& part, const Json& item) -> Status {
        all.push_back({part, TRY(prefixed(endpoint_of_item(dashboard, item), part))});
        return {};
    };
    for (const Json& tile : dashboard_list(dashboard, DashboardMember::tiles))
        TRY(add(concat("tile \"", tile.value("title", ""), "\": "), tile));
    for (const Json& variable : dashboard_list(dashboard, DashboardMember::variables)) {
        const std::string name = variable.value("name", "");
        if (variable.contains("sql") && grant.fixed_value(name) == nullptr)
            TRY(add(concat("the choices of ", name, ": "), variable));
    }
    return all;
}

Result<Answer> handle_embedded_dashboard(const RouteContext& context, const Call& call, const Parameters& parameters,
                                         Reply&) {
    if (call.grant == nullptr) return Error{Errc::forbidden, "this address takes only a token: see POST /v1/tokens"};
    const auth::Grant& grant = *call.grant;
    (void)catch_up_with_leader(context);
    const auto dashboard = TRY(find_saved(context, call, true, call.parameter));
    TRY(check_target(grant, true, call.parameter, stored_sql_of(*dashboard, true).token_digest()));
    if (parameters.empty()) return embedded_layout(grant, *dashboard);
    Parameters chosen = parameters;
    std::erase_if(chosen, [](const auto& given) {
        return given.first == "tile" || given.first == "choices" || given.first == "time_zone";
    });
    const TileChoices choices = TRY(read_choices(*dashboard, chosen, &grant, context.parts.clock.wall_ms()));
    const std::string text = TRY(asked_sql(grant, *dashboard, parameters));
    const BoundQuery query =
        TRY(bind_stored_tile(*dashboard, text, choices, &grant, parameter(parameters, "time_zone").value_or("")));
    return run_bound(context, call, query);
}

}  // namespace weir::http

// GET /v1/dashboards/{dashboard}/embedded: a dashboard for a token's holder. It has the layout without any SQL, the
// rows of a tile (`tile=N`), or the choices of a variable (`choices=NAME`). Values come as `range` and `v.NAME`.
// With `traits=true`, the layout also has what a chart needs to know about each tile's query.
#include "base/json.h"
#include "definitions/object_json.h"
#include "http/detail/read_wait.h"
#include "http/serving/endpoint.h"
#include "http/serving/tiles.h"
#include "sql/statement.h"
#include "syntax/parser.h"

#include <algorithm>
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

bool has_tail(const syntax::Query& query) {
    const syntax::Select& select = *query.selects[0];
    return select.group_end != select.where_end || select.having != nullptr || !query.order_by.empty() ||
           query.limit != nullptr;
}

// Whether it is one SELECT over one relation, or over such a SELECT that has no clause after its WHERE.
bool is_simple_select(const syntax::Query& query, bool may_nest) {
    const syntax::Select& select = *query.selects[0];
    if (!query.with.empty() || query.selects.size() > 1 || select.is_distinct || !select.distinct_on.empty() ||
        !select.windows.empty() || select.from.size() != 1 || select.from[0].alias)
        return false;
    const syntax::Table& from = select.from[0];
    if (from.form == syntax::Table::Form::name) return from.span.last - from.span.first == 1;
    return may_nest && from.form == syntax::Table::Form::query && select.where == nullptr && !has_tail(*from.query) &&
           is_simple_select(*from.query, false);
}

// Returns the count or sum that an expression only rounds or scales, or null.
const syntax::Expr* count_or_sum(const syntax::Expr& expr) {
    const bool is_scaled =
        (expr.is(syntax::Op::multiply) || expr.is(syntax::Op::divide)) && expr.args[1]->kind == syntax::Kind::number;
    if (is_scaled || (expr.is_call("round") && !expr.args.empty())) return count_or_sum(*expr.args[0]);
    for (const char* name : {"count", "count_if", "approx_count_distinct", "hll_count", "sum", "total"})
        if (expr.is_call(name) && expr.over == nullptr) return &expr;
    return nullptr;
}

bool compares_window_with_range(const syntax::Expr& expr) {
    using syntax::Op;
    if (expr.kind != syntax::Kind::between && !expr.is(Op::less) && !expr.is(Op::less_equal) && !expr.is(Op::greater) &&
        !expr.is(Op::greater_equal))
        return false;
    const syntax::Expr& time = expr.args[0]->kind == syntax::Kind::cast ? *expr.args[0]->args[0] : *expr.args[0];
    const syntax::Expr& end = *expr.args[1];
    return time.kind == syntax::Kind::column && end.kind == syntax::Kind::parameter &&
           (end.text == ":from" || end.text == ":to") &&
           (syntax::same_word(time.path.back().text, "window_start") ||
            syntax::same_word(time.path.back().text, "window_end"));
}

// The members are those of Traits in web-ui/src/sql/traits.ts, where a viewer who has the SQL finds them. Of all the
// names in the query, they have only those of its result's columns.
OrderedJson traits_of(const std::string& tile_sql) {
    OrderedJson traits = OrderedJson::object();
    const std::string text = sql::respelled_statement(tile_sql).value_or(tile_sql);
    const auto parsed = syntax::read_query(text, syntax::Grammar::weir);
    if (!parsed) return traits;
    const syntax::Tree& tree = parsed.value().tree;
    const syntax::Query& whole = *parsed.value().root;
    if (whole.limit != nullptr && whole.limit->kind == syntax::Kind::number)
        if (const auto limit = parse_unsigned(whole.limit->text, INT32_MAX)) traits["limit"] = *limit;
    const auto has_having = [](const syntax::Select* select) { return select->having != nullptr; };
    if (std::ranges::any_of(whole.selects, has_having)) traits["has_having"] = true;
    if (std::ranges::any_of(tree.exprs, compares_window_with_range)) traits["counts_whole_windows"] = true;
    // The chart builder writes such a query.
    const bool chooses_series =
        whole.with.size() > 1 && whole.with[0].name == "_points" && whole.with[1].name == "_ranks";
    if (chooses_series) traits["chooses_series"] = true;
    if (text.find("/* auto") != std::string::npos) traits["has_auto_bucket"] = true;
    const syntax::Query& points = chooses_series ? *whole.with[0].query : whole;
    if (!is_simple_select(points, true)) return traits;
    OrderedJson totals = OrderedJson::array();
    for (const syntax::Item& item : points.selects[0]->items) {
        const syntax::Expr* total = item.value != nullptr ? count_or_sum(*item.value) : nullptr;
        if (total == nullptr) continue;
        OrderedJson one = OrderedJson::object();
        one["name"] = item.alias.value_or(std::string(tree.text(item.span)));
        one["adds_up"] =
            !total->is_distinct && !total->is_call("approx_count_distinct") && !total->is_call("hll_count");
        totals.push_back(std::move(one));
    }
    traits["totals"] = std::move(totals);
    return traits;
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

Result<Answer> embedded_layout(const auth::Grant& grant, const apply::CatalogObject& dashboard, bool has_traits) {
    OrderedJson layout = apply::json_of_object(*apply::find_catalog_kind("dashboard"), dashboard.body);
    for (OrderedJson& tile : layout["tiles"]) {
        if (has_traits) tile["traits"] = traits_of(tile.value("sql", ""));
        TRY(hide_sql(grant, tile));
    }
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
                                         Reply& reply) {
    if (call.grant == nullptr) return Error{Errc::forbidden, "this address takes only a token: see POST /v1/tokens"};
    const auth::Grant& grant = *call.grant;
    (void)catch_up_with_leader(context);
    const auto dashboard = TRY(find_saved(context, call, true, call.parameter));
    TRY(check_target(grant, true, call.parameter, stored_sql_of(*dashboard, true).token_digest()));
    const bool has_traits = parameters.size() == 1 && parameter(parameters, "traits") == "true";
    if (parameters.empty() || has_traits) return embedded_layout(grant, *dashboard, has_traits);
    Parameters chosen = parameters;
    std::erase_if(chosen, [](const auto& given) {
        return given.first == "tile" || given.first == "choices" || given.first == "time_zone";
    });
    const TileChoices choices = TRY(read_choices(*dashboard, chosen, &grant, context.parts.clock.wall_ms()));
    const std::string text = TRY(asked_sql(grant, *dashboard, parameters));
    const BoundQuery query =
        TRY(bind_stored_tile(*dashboard, text, choices, &grant, parameter(parameters, "time_zone").value_or("")));
    return run_bound(context, call, query, reply);
}

}  // namespace weir::http

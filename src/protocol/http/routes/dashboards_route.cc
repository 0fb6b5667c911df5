// What /v1/dashboards has beyond other catalog objects (objects_route.cc): the views that tiles read, and the links
// that open a dashboard without a key.
#include "base/json.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "definitions/archive_objects.h"
#include "definitions/saved_query.h"
#include "definitions/stored_sql.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "os/digest.h"
#include "query/query_log.h"
#include "record/time.h"
#include "statement/customers.h"
#include "statement/visible.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

const apply::CatalogKind& kind_of_dashboards() {
    return *apply::find_catalog_kind("dashboard");
}
const apply::CatalogKind& kind_of_links() {
    return *apply::find_catalog_kind(apply::dashboard_link_kind);
}

struct StoredDashboard {
    std::shared_ptr<const catalog::CatalogSnapshot> snapshot;
    const apply::CatalogObject* object = nullptr;          // both are the snapshot's
    const apply::CatalogObject* link = nullptr;            // null: it is not shared
    std::optional<statement::VisibleTables> visible = {};  // to a limited key

    apply::StoredSql texts() const { return apply::StoredSql::of(kind_of_dashboards(), "", object->body); }
    Json tiles() const { return json_or_discarded<Json>(object->body[2]); }
    const std::string& range() const { return object->body[3]; }
    const std::string& time_zone() const { return object->body[5]; }
    Json variables() const {
        return object->body[4].empty() ? Json::array() : json_or_discarded<Json>(object->body[4]);
    }
};

Result<StoredDashboard> find_dashboard(std::shared_ptr<const catalog::CatalogSnapshot> snapshot,
                                       const std::string& name) {
    const apply::ObjectMap& all = *snapshot->objects;
    const auto object = all.find({kind_of_dashboards().name, name});
    if (object == all.end()) return apply::no_object(kind_of_dashboards(), name);
    const auto link = all.find({kind_of_links().name, name});
    // A link that is older than the dashboard belongs to a deleted one of the same name.
    const bool is_shared = link != all.end() && link->second->updated_at_ms >= object->second->created_at_ms;
    return StoredDashboard{std::move(snapshot), object->second.get(), is_shared ? link->second.get() : nullptr};
}

Result<StoredDashboard> called_dashboard(const RouteContext& context, const Call& call) {
    TRY(statement::check_ready(context.statements));
    catalog::Catalog& names = context.parts.catalog;
    wait_for_own_writes(context, call, names.home());
    if (!call.caller.streams.is_limited()) return find_dashboard(names.snapshot(), call.parameter);
    auto visible = TRY(statement::VisibleTables::of(context.statements, call.caller));
    StoredDashboard stored = TRY(find_dashboard(names.snapshot(), call.parameter));
    if (!visible.has_dashboard(*stored.object)) return apply::no_object(kind_of_dashboards(), call.parameter);
    stored.visible = std::move(visible);
    return stored;
}

// Returns the views that a query reads, also through plain views. The page runs it again when one of them changes.
std::set<std::string> views_read_by(const std::string& text, const catalog::CatalogSnapshot& snapshot,
                                    const cluster::Shards* shards) {
    std::set<std::string> names;
    const auto directory = cluster::is_sharded(shards) ? shards->directory() : nullptr;
    for (const std::string& table : statement::tables_behind(text, *snapshot.objects)) {
        if (const auto* view = snapshot.views.find(table)) names.insert(view->name);
        const auto* other = directory ? directory->names.find(table) : nullptr;
        if (other != nullptr && other->value.type != apply::NameType::stream) names.insert(other->name);
    }
    return names;
}

// Returns the relations of which a link shows the rows of all customers. A link runs only the tiles.
std::vector<std::string> shared_customer_tables(const RouteContext& context, const StoredDashboard& stored) {
    std::vector<std::string> queries;
    for (const Json& tile : stored.tiles())
        queries.push_back(tile.value("sql", ""));
    return statement::per_customer_tables(context.statements, queries);
}

constexpr std::string_view customer_link_advice =
    "To show each customer their own rows, create a token with \"dashboard\" and \"customers\" (POST /v1/tokens), and "
    "open /embed/NAME?token=TOKEN";

Status check_names_no_customer(const Parameters& parameters) {
    for (const char* name : {"customer", "customers", "weir.customer"})
        if (parameter(parameters, name))
            return bad_input(concat("a link cannot be limited to a customer. ", customer_link_advice));
    return {};
}

Answer dashboard_answer(const Json& json) {
    return {.headers = "Cache-Control: no-store\r\n", .body = json_text(json) + '\n'};
}

Json whole_dashboard(const RouteContext& context, const std::string& name, const StoredDashboard& stored) {
    Json out = Json::object();
    out["name"] = name;
    out["title"] = stored.object->body[0];
    out["shared"] = stored.link != nullptr;
    out["created_at"] = record::format_rfc3339(stored.object->created_at_ms);
    out["updated_at"] = record::format_rfc3339(stored.object->updated_at_ms);
    if (!stored.object->body[1].empty()) out["columns"] = json_or_discarded<Json>(stored.object->body[1]);
    if (!stored.range().empty()) out["range"] = stored.range();
    if (!stored.time_zone().empty()) out["time_zone"] = stored.time_zone();
    if (const Json variables = stored.variables(); !variables.empty()) out["variables"] = variables;
    Json views = Json::array();
    const Json tiles = stored.tiles();
    for (const Json& tile : tiles) {
        std::set<std::string> named = views_read_by(tile.value("sql", ""), *stored.snapshot, context.options.shards);
        std::erase_if(named, [&](const std::string& view) { return stored.visible && !stored.visible->has(view); });
        views.push_back(Json(named));
    }
    out["tiles"] = tiles;
    out["views"] = std::move(views);
    return out;
}

Answer dashboard_changed(const RouteContext& context, const Call& call, const catalog::Changed& changed,
                         Json out = Json::object()) {
    out["name"] = call.parameter;
    out["applied_index"] = index_text(context.parts.catalog.home().id(), changed.index);
    return dashboard_answer(out);
}

// The body for /v1/sql that runs a tile. A link has the stored range and defaults: other values could show other rows.
Result<std::string> tile_request(const StoredDashboard& stored, const std::string& tile_sql, std::int64_t now_ms,
                                 std::string_view viewer_zone) {
    constexpr std::int64_t usual_range_ms = 3'600'000;
    Json values = Json::object();
    values[":from"] =
        record::format_rfc3339(now_ms - record::parse_duration_ms(stored.range()).value_or(usual_range_ms));
    values[":to"] = record::format_rfc3339(now_ms);
    const auto variables = apply::declared_variables(stored.object->body[apply::DashboardMember::variables]);
    for (const apply::DeclaredParameter& variable : variables)
        values[":" + variable.name] = variable.default_text ? Json(*variable.default_text) : Json();
    const std::string text = TRY(apply::with_lists_read(tile_sql, variables));
    std::string query = concat(query::QueryLog::page_mark, ' ');
    Json params = Json::array();
    std::size_t copied = 0;
    for (const sql::Token& token : TRY(sql::tokenize(text))) {
        if (token.kind != sql::TokenKind::parameter) continue;
        const auto value = values.find(std::string(token.text));
        if (value == values.end())
            return make_error(Errc::invalid_argument, token.text,
                              " is no variable of this dashboard; add it under Settings");
        params.push_back(*value);
        const bool is_time = token.text == ":from" || token.text == ":to";  // it is bound as text
        query += concat(text.substr(copied, token.end() - token.text.size() - copied), is_time ? " CAST(?" : "?",
                        params.size(), is_time ? " AS TIMESTAMP)" : "");
        copied = token.end();
    }
    Json request = Json::object();
    request["query"] = query + text.substr(copied);
    request["binding"] = stored.texts().binding_of(tile_sql);
    request["params"] = std::move(params);
    const std::string zone(stored.time_zone() == apply::zone_of_viewer ? viewer_zone : stored.time_zone());
    if (!zone.empty()) request["time_zone"] = zone;
    return json_text(request);
}

}  // namespace

Result<Answer> handle_dashboard(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    const bool with_bindings = TRY(flag_parameter(parameters, "bindings"));
    const StoredDashboard stored = TRY(called_dashboard(context, call));
    Json out = whole_dashboard(context, call.parameter, stored);
    if (with_bindings) out["bindings"] = stored.texts().bindings();
    if (const auto tables = shared_customer_tables(context, stored); !tables.empty()) out["per_customer"] = tables;
    return dashboard_answer(out);
}

Result<Answer> handle_drop_dashboard(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    const auto unshared = context.parts.catalog.drop_object(kind_of_links(), call.parameter);
    if (!unshared && unshared.error().code != Errc::not_found) return unshared.error();
    return dashboard_changed(context, call,
                             TRY(context.parts.catalog.drop_object(kind_of_dashboards(), call.parameter)));
}

Result<Answer> handle_share_dashboard(const RouteContext& context, const Call& call, const Parameters& parameters,
                                      Reply&) {
    TRY(check_names_no_customer(parameters));
    const StoredDashboard stored = TRY(called_dashboard(context, call));
    TRY(statement::check_disk_space(context.statements));
    const std::string secret = os::random_secret();
    const apply::ObjectBody body{os::hex_of(os::Sha256().of(secret))};
    const catalog::Changed changed = TRY(context.parts.catalog.put_object(kind_of_links(), call.parameter, body));
    Json out = Json::object({{"link", secret}});
    if (const auto tables = shared_customer_tables(context, stored); !tables.empty()) {
        const Warnings warnings{{WarningCode::customers, concat("this link shows the rows of all customers in ",
                                                                join_with(tables, ", "), ". ", customer_link_advice)}};
        out["warnings"] = texts_of(warnings);
        out["warning_codes"] = json_or_discarded<Json>(json_warning_codes(warnings));
    }
    return dashboard_changed(context, call, changed, std::move(out));
}

Result<Answer> handle_unshare_dashboard(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    return dashboard_changed(context, call, TRY(context.parts.catalog.drop_object(kind_of_links(), call.parameter)));
}

// The caller has no key. It gets the dashboard, or with `tile` the result of that tile's stored query.
Result<Answer> handle_shared_dashboard(const RouteContext& context, const Call& call, const Parameters& parameters,
                                       Reply& reply) {
    TRY(check_names_no_customer(parameters));
    TRY(check_known(parameters, {"link", "tile", "time_zone"}));
    TRY(statement::check_ready(context.statements));
    const os::Digest presented = os::Sha256().of(parameter(parameters, "link").value_or(""));
    const auto stored = find_dashboard(context.parts.catalog.snapshot(), call.parameter);
    const auto known = stored && stored.value().link != nullptr ? os::parse_digest(stored.value().link->body[0])
                                                                : std::optional<os::Digest>();
    // The same answer whether or not the dashboard exists.
    if (!known || !os::same_digest(*known, presented) || apply::is_held(*stored.value().snapshot->objects))
        return Error{Errc::not_found, "this link opens no dashboard; it may have been revoked or replaced"};
    const auto number = parameter(parameters, "tile");
    if (!number) return dashboard_answer(whole_dashboard(context, call.parameter, stored.value()));
    const Json tiles = stored.value().tiles();
    const auto tile = parse_unsigned(*number, INT32_MAX);
    if (!tile || static_cast<std::size_t>(*tile) >= tiles.size())
        return bad_input(concat("tile must be a number below ", tiles.size()));
    const std::string text = tiles[static_cast<std::size_t>(*tile)].value("sql", "");
    Call asked = call;
    asked.caller = {.peer = call.caller.peer, .name = "link:" + call.parameter, .only_reads = true};
    asked.content_type = "application/json";
    asked.body = TRY(tile_request(stored.value(), text, context.parts.clock.wall_ms(),
                                  parameter(parameters, "time_zone").value_or("")));
    return handle_sql(context, asked, {}, reply);
}

}  // namespace weir::http

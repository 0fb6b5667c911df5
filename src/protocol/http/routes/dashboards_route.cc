// What /v1/dashboards has beyond other catalog objects (objects_route.cc): the views that tiles read, and the links
// that open a dashboard without a key.
//
// A link is a secret. "~all" follows if it shows the rows of all customers. If it was made with a range or with values
// of variables, a dot and those parameters follow, in hex. The stored hash covers all parts, so a holder cannot choose
// other values.
#include "base/encodings.h"
#include "base/format_rules.h"
#include "base/json.h"
#include "base/text.h"
#include "cluster/shard_calls.h"
#include "definitions/archive_objects.h"
#include "definitions/saved_query.h"
#include "definitions/stored_sql.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "http/detail/sql_request.h"
#include "http/serving/tiles.h"
#include "os/digest.h"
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

// Returns the relations of which a link would show the rows of all customers. A link runs only the tiles.
Result<std::vector<std::string>> shared_customer_tables(const RouteContext& context, const StoredDashboard& stored) {
    std::vector<std::string> queries;
    for (const Json& tile : stored.tiles())
        queries.push_back(tile.value("sql", ""));
    return statement::tables_with_customer_rows(context.statements, queries);
}

constexpr std::string_view all_customers_mark = "~all";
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

constexpr std::size_t link_choices_bytes_max = 2'048;

// Returns the part of a link after its secret, for the URL's parameters.
Result<std::string> link_suffix(const RouteContext& context, Parameters parameters, const StoredDashboard& stored) {
    const std::string mark(TRY(flag_parameter(parameters, "all_customers")) ? all_customers_mark : "");
    std::erase_if(parameters, [](const auto& given) { return given.first == "all_customers"; });
    if (const auto tables = mark.empty() ? TRY(shared_customer_tables(context, stored)) : std::vector<std::string>();
        !tables.empty())
        return make_error(Errc::forbidden, "this link would show the rows of all customers in ",
                          join_with(tables, ", "), ". If that is intended, add all_customers=true to the URL. ",
                          customer_link_advice);
    if (parameters.empty()) return mark;
    std::string chosen;
    for (const auto& [name, value] : parameters)
        append_all(chosen, chosen.empty() ? "" : "&", percent_encoded(name), '=', percent_encoded(value));
    TRY(require_format(stored.snapshot->format, since::link_with_choices, "a link with a range or variables"));
    if (chosen.size() > link_choices_bytes_max)
        return make_error(Errc::too_large, "the values of a link are limited to ", link_choices_bytes_max,
                          " bytes; choose fewer of them");
    const TileChoices choices = TRY(read_choices(*stored.object, parameters, nullptr, context.parts.clock.wall_ms()));
    TRY(bind_values({.sql = "", .parameters = choices.declared}, choices.values, nullptr));
    return concat(mark, '.', to_hex(chosen));
}

// Returns the parameters with which a link was made, as in a URL.
std::string chosen_in_link(std::string_view link) {
    const std::size_t dot = link.find('.');
    return dot == link.npos ? "" : from_hex(link.substr(dot + 1)).value_or("");
}

}  // namespace

Result<Answer> handle_dashboard(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    const bool with_bindings = TRY(flag_parameter(parameters, "bindings"));
    const StoredDashboard stored = TRY(called_dashboard(context, call));
    Json out = whole_dashboard(context, call.parameter, stored);
    if (with_bindings) out["bindings"] = stored.texts().bindings();
    if (const auto tables = shared_customer_tables(context, stored); tables && !tables.value().empty())
        out["per_customer"] = tables.value();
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
    const std::string secret = os::random_secret() + TRY(link_suffix(context, parameters, stored));
    const apply::ObjectBody body{os::hex_of(os::Sha256().of(secret))};
    const catalog::Changed changed = TRY(context.parts.catalog.put_object(kind_of_links(), call.parameter, body));
    return dashboard_changed(context, call, changed, Json::object({{"link", secret}}));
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
    const std::string link(parameter(parameters, "link").value_or(""));
    const os::Digest presented = os::Sha256().of(link);
    const auto stored = find_dashboard(context.parts.catalog.snapshot(), call.parameter);
    const auto known = stored && stored.value().link != nullptr ? os::parse_digest(stored.value().link->body[0])
                                                                : std::optional<os::Digest>();
    // The same answer whether or not the dashboard exists.
    if (!known || !os::same_digest(*known, presented) || apply::is_held(*stored.value().snapshot->objects))
        return Error{Errc::not_found, "this link opens no dashboard; it may have been revoked or replaced"};
    const auto number = parameter(parameters, "tile");
    const apply::CatalogObject& dashboard = *stored.value().object;
    const std::string chosen = chosen_in_link(link);
    const auto choices = read_choices(dashboard, TRY(parse_query(chosen)), nullptr, context.parts.clock.wall_ms());
    // Without its filter, the link would show more than it was made for.
    if (!choices)
        return Error{Errc::not_found, "this link has a filter that the dashboard no longer has; ask for a new link"};
    if (!number) {
        Json out = whole_dashboard(context, call.parameter, stored.value());
        if (!chosen.empty()) out["chosen"] = chosen;
        return dashboard_answer(out);
    }
    const Json tiles = stored.value().tiles();
    const auto tile = parse_unsigned(*number, INT32_MAX);
    if (!tile || static_cast<std::size_t>(*tile) >= tiles.size())
        return bad_input(concat("tile must be a number below ", tiles.size()));
    const std::string text = tiles[static_cast<std::size_t>(*tile)].value("sql", "");
    const BoundQuery bound = TRY(
        bind_stored_tile(dashboard, text, choices.value(), nullptr, parameter(parameters, "time_zone").value_or("")));
    Call of_link = call;
    of_link.caller = {.peer = call.caller.peer, .name = "link:" + call.parameter, .only_reads = true};
    if (!std::string_view(link).substr(0, link.find('.')).ends_with(all_customers_mark))
        of_link.caller.streams = of_link.caller.streams.for_no_customer();
    SqlRequest asked;
    asked.time_zone = bound.time_zone;
    asked.binding = bound.endpoint->binding;
    return answer_sql(context, of_link, std::move(asked), &bound, reply);
}

}  // namespace weir::http

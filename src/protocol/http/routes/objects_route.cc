// List, get, put and drop for every kind of catalog object (definitions/catalog_kind.h): /v1/PLURAL and
// /v1/PLURAL/{name}.
#include "base/check.h"
#include "base/json_text.h"
#include "definitions/catalog_kind.h"
#include "definitions/object_json.h"
#include "definitions/stored_sql.h"
#include "http/detail/call.h"
#include "http/detail/json_object.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "record/time.h"
#include "statement/doubts.h"
#include "statement/visible.h"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace weir::http {
namespace {

using apply::CatalogKind;

const CatalogKind& kind_of_call(const Call& call) {
    const std::string_view path = call.route->pattern.substr(0, call.route->pattern.find("/{"));
    const auto kinds = apply::catalog_kinds();
    const auto kind =
        std::ranges::find_if(kinds, [path](const CatalogKind& one) { return path == "/v1/" + one.plural; });
    CHECK(kind != kinds.end());
    return *kind;
}

// Objects are shared and can name any stream, so a limited key sees only some dashboards.
Result<std::shared_ptr<const apply::ObjectMap>> visible_objects(const RouteContext& context, const Call& call) {
    const bool is_limited = call.caller.streams.is_limited();
    if (is_limited && call.route->id != RouteId::dashboards) return std::make_shared<const apply::ObjectMap>();
    TRY(statement::check_ready(context.statements));
    catalog::Catalog& names = context.parts.catalog;
    wait_for_own_writes(context, call, names.home());
    auto all = names.snapshot()->objects;
    if (!is_limited) return all;
    const auto visible = TRY(statement::VisibleTables::of(context.statements, call.caller));
    auto own = std::make_shared<apply::ObjectMap>();
    const CatalogKind& kind = kind_of_call(call);
    for (const auto& [name, object] : apply::objects_of(*all, kind))
        if (visible.has_dashboard(*object)) own->put(*all->find({kind.name, std::string(name)}));
    return std::shared_ptr<const apply::ObjectMap>(std::move(own));
}

void append_catalog_object(std::string& out, const CatalogKind& kind, std::string_view name,
                           const apply::CatalogObject& object, bool with_bindings = false) {
    out += '{';
    append_member(out, "name", name);
    for (std::size_t i = 0; i < kind.members.size(); i++) {
        const CatalogKind::Member& member = kind.members[i];
        if (apply::is_binding(member) || (member.is_sparse && object.body[i].empty())) continue;
        if (!member.is_json) append_member(out, member.name, object.body[i]);
        if (member.is_json && !object.body[i].empty()) append_members(out, {{member.name, RawJson{object.body[i]}}});
    }
    if (with_bindings)
        append_members(
            out, {{"bindings", RawJson{json_text(Json(apply::StoredSql::of(kind, name, object.body).bindings()))}}});
    append_member(out, "created_at", record::format_rfc3339(object.created_at_ms));
    append_member(out, "updated_at", record::format_rfc3339(object.updated_at_ms));
    out += '}';
}

Answer object_changed(const RouteContext& context, const Call& call, const catalog::Changed& changed) {
    return json_answer(
        {{"name", call.parameter},
         {"applied_index", index_text(context.parts.catalog.home().id(), changed.index)},
         JsonMember("warnings", RawJson{json_strings(texts_of(changed.warnings))}).only_if(!changed.warnings.empty()),
         JsonMember("warning_codes", RawJson{json_warning_codes(changed.warnings)})
             .only_if(!changed.warnings.empty())});
}

}  // namespace

Result<Answer> handle_objects(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {}));
    const CatalogKind& kind = kind_of_call(call);
    const auto objects = TRY(visible_objects(context, call));
    std::string out = "{\"" + kind.plural + "\":[";
    for (const auto& [name, object] : apply::objects_of(*objects, kind)) {
        append_comma(out);
        append_catalog_object(out, kind, name, *object);
    }
    return Answer{.body = std::move(out) + "]}\n"};
}

Result<Answer> handle_object(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    const CatalogKind& kind = kind_of_call(call);
    const auto objects = TRY(visible_objects(context, call));
    const auto found = objects->find({kind.name, call.parameter});
    if (found == objects->end()) return apply::no_object(kind, call.parameter);
    std::string out;
    append_catalog_object(out, kind, call.parameter, *found->second, TRY(flag_parameter(parameters, "bindings")));
    return Answer{.body = out + '\n'};
}

Result<Answer> handle_put_object(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    const CatalogKind& kind = kind_of_call(call);
    const Json json =
        TRY(read_json_object(call.body, "the body must be a JSON object with " + apply::member_names(kind)));
    apply::ObjectBody body = TRY(apply::object_body_of(kind, json));
    TRY(statement::check_disk_space(context.statements));
    return object_changed(
        context, call,
        TRY(statement::save_checked_sql(context.statements, call.caller, kind, call.parameter, std::move(body))));
}

Result<Answer> handle_drop_object(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    return object_changed(context, call, TRY(context.parts.catalog.drop_object(kind_of_call(call), call.parameter)));
}

}  // namespace weir::http

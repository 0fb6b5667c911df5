// List, get, put and drop for every kind of catalog object (apply/catalog_kind.h): /v1/PLURAL and /v1/PLURAL/{name}.
#include "apply/catalog_kind.h"
#include "base/check.h"
#include "base/json_text.h"
#include "http/detail/call.h"
#include "http/detail/json_object.h"
#include "http/detail/read_wait.h"
#include "record/time.h"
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
    TRY(check_ready(context));
    catalog::Catalog& names = context.parts.catalog;
    [[maybe_unused]] const bool seen = wait_visible(context, names.home(), call.committed, own_writes_wait_ms);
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
                           const apply::CatalogObject& object) {
    out += '{';
    append_member(out, "name", name);
    for (std::size_t i = 0; i < kind.members.size(); i++) {
        const CatalogKind::Member& member = kind.members[i];
        if (!member.is_json) {
            append_member(out, member.name, object.body[i]);
        } else if (!object.body[i].empty()) {
            append_name(out, member.name);
            out += object.body[i];
        }
    }
    append_member(out, "created_at", record::format_rfc3339(object.created_at_ms));
    append_member(out, "updated_at", record::format_rfc3339(object.updated_at_ms));
    out += '}';
}

// "sql and description"
std::string member_names(const CatalogKind& kind) {
    std::string text;
    for (const CatalogKind::Member& member : kind.members)
        text += (text.empty() ? "" : &member == &kind.members.back() ? " and " : ", ") + member.name;
    return text;
}

Result<apply::ObjectBody> parse_object_body(const CatalogKind& kind, std::string_view text) {
    const Json json = TRY(read_json_object(text, "the body must be a JSON object with " + member_names(kind)));
    apply::ObjectBody body(kind.members.size());
    for (const auto& item : json.items()) {
        const auto member = std::ranges::find(kind.members, item.key(), &CatalogKind::Member::name);
        if (member == kind.members.end()) {
            return Error{Errc::invalid_argument, "unknown member " + item.key().substr(0, 100) + "; a " + kind.noun +
                                                     " has " + member_names(kind)};
        }
        const Json& value = item.value();
        if (!member->is_json && !value.is_string())
            return Error{Errc::invalid_argument, member->name + " must be a string"};
        if (value.is_null()) continue;
        body[static_cast<std::size_t>(member - kind.members.begin())] =
            member->is_json ? value.dump() : value.get<std::string>();
    }
    return body;
}

Answer object_changed(const RouteContext& context, const Call& call, const Result<catalog::Changed>& changed) {
    if (!changed) return refused(changed.error());
    Answer answer;
    answer.body = "{";
    append_member(answer.body, "name", call.parameter);
    append_member(answer.body, "applied_index", index_text(context.parts.catalog.home().id(), changed.value().index));
    answer.body += "}\n";
    return answer;
}

}  // namespace

Answer handle_objects(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    if (auto problem = check_known(parameters, {})) return answer_of(*problem);
    const CatalogKind& kind = kind_of_call(call);
    const auto objects = visible_objects(context, call);
    if (!objects) return refused(objects.error());
    Answer answer;
    answer.body = "{\"" + kind.plural + "\":[";
    for (const auto& [name, object] : apply::objects_of(*objects.value(), kind)) {
        append_comma(answer.body);
        append_catalog_object(answer.body, kind, name, *object);
    }
    answer.body += "]}\n";
    return answer;
}

Answer handle_object(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    const CatalogKind& kind = kind_of_call(call);
    const auto objects = visible_objects(context, call);
    if (!objects) return refused(objects.error());
    const auto found = objects.value()->find({kind.name, call.parameter});
    if (found == objects.value()->end()) return refused(apply::no_object(kind, call.parameter));
    Answer answer;
    append_catalog_object(answer.body, kind, call.parameter, *found->second);
    answer.body += '\n';
    return answer;
}

Answer handle_put_object(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    const CatalogKind& kind = kind_of_call(call);
    auto body = parse_object_body(kind, call.body);
    if (!body) return refused(body.error());
    if (const Status room = check_disk_space(context); !room) return refused(room.error());
    return object_changed(context, call,
                          context.parts.catalog.put_object(kind, call.parameter, std::move(body).value()));
}

Answer handle_drop_object(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    return object_changed(context, call, context.parts.catalog.drop_object(kind_of_call(call), call.parameter));
}

}  // namespace weir::http

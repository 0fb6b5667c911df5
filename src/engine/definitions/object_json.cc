#include "definitions/object_json.h"

#include "definitions/stored_sql.h"

#include <algorithm>
#include <cstddef>

namespace weir::apply {

std::string member_names(const CatalogKind& kind) {
    std::vector<std::string> names;
    for (const CatalogKind::Member& member : kind.members)
        if (!is_binding(member)) names.push_back(member.name);
    std::string text;
    for (const std::string& name : names)
        text += (text.empty() ? "" : &name == &names.back() ? " and " : ", ") + name;
    return text;
}

Result<ObjectBody> object_body_of(const CatalogKind& kind, const Json& json) {
    ObjectBody body(kind.members.size());
    for (const auto& item : json.items()) {
        const auto member = std::ranges::find(kind.members, item.key(), &CatalogKind::Member::name);
        if (member == kind.members.end() || is_binding(*member)) {
            return make_error(Errc::invalid_argument, "unknown member ", item.key().substr(0, 100), "; a ", kind.noun,
                              " has ", member_names(kind));
        }
        const Json& value = item.value();
        if (!member->is_json && !value.is_string())
            return make_error(Errc::invalid_argument, member->name, " must be a string");
        if (value.is_null()) continue;
        body[static_cast<std::size_t>(member - kind.members.begin())] =
            member->is_json ? json_text(value) : value.get<std::string>();
    }
    return body;
}

OrderedJson json_of_object(const CatalogKind& kind, const ObjectBody& body) {
    OrderedJson json = OrderedJson::object();
    for (std::size_t i = 0; i < kind.members.size(); ++i) {
        if (body[i].empty() || is_binding(kind.members[i])) continue;
        json[kind.members[i].name] = kind.members[i].is_json ? json_or_discarded(body[i]) : OrderedJson(body[i]);
    }
    return json;
}

}  // namespace weir::apply

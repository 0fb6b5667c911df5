#include "definitions/plain_view.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "definitions/kinds/kinds.h"
#include "definitions/stored_sql.h"

#include <cstdint>

namespace weir::apply {

CatalogKinds plain_view_kinds() {
    constexpr std::size_t text_bytes_max = 32 * limits::kib;
    return {{.name = plain_view_kind_name,
             .plural = "plain_views",
             .noun = "plain view",
             .nouns = "plain views",
             .members = {{.name = "sql", .bytes_max = text_bytes_max, .is_required = true},
                         {.name = "columns", .bytes_max = text_bytes_max},
                         {.name = "reads", .bytes_max = text_bytes_max},
                         {.name = "revision", .bytes_max = limits::kib},
                         {.name = "types", .bytes_max = text_bytes_max},
                         binding_member()},
             .count_max = 1'000,
             .bytes_max = 8 * limits::mib,
             .may_follow = [](const ObjectBody* present, const ObjectBody& next) {
                 const auto revision = [](const ObjectBody& body) { return leading_number<std::uint64_t>(body[3]); };
                 return revision(next) == (present == nullptr ? 0 : revision(*present)) + 1;
             }}};
}

ObjectBody PlainView::body() const {
    return {sql, columns, reads, std::to_string(revision), ""};  // the types are known once it has been bound
}

std::optional<PlainView> find_plain_view(const ObjectMap& objects, std::string_view name) {
    const std::string kind = plain_view_kind_name;
    for (auto at = objects.lower_bound({kind, {}}); at != objects.end() && at->first.first == kind; ++at) {
        if (!same_text(at->first.second, name)) continue;
        const ObjectBody& body = at->second->body;
        return PlainView{at->first.second, body[0], body[1], body[2], leading_number<std::uint64_t>(body[3])};
    }
    return std::nullopt;
}

bool has_plain_views(const ObjectMap& objects) {
    const auto first = objects.lower_bound({plain_view_kind_name, {}});
    return first != objects.end() && first->first.first == plain_view_kind_name;
}

Status check_no_plain_view(const ObjectMap& objects, std::string_view name) {
    const std::optional<PlainView> view = find_plain_view(objects, name);
    if (!view) return {};
    return make_error(Errc::conflict, "the name is taken by the plain view ", view->name,
                      "; drop it, or choose another");
}

}  // namespace weir::apply

#include "definitions/catalog_kind.h"

#include "base/check.h"
#include "base/limits.h"
#include "binder/companions.h"
#include "definitions/kinds/kinds.h"
#include "definitions/stored_sql.h"
#include "log/entry.h"
#include "sql/relation_statements.h"
#include "store/database.h"

#include <algorithm>

namespace weir::apply {

std::span<const CatalogKind> catalog_kinds() {
    static const CatalogKinds kinds = [] {
        CatalogKinds all;
        for (const CatalogKinds& some :
             {saved_query_kinds(), dashboard_kinds(), registry_kinds(), revised_kinds(), directory_kinds(),
              plain_view_kinds(), key_kinds(), deletion_kinds(), archive_kinds(), undo_kinds(), refresh_kinds(),
              customer_access_kinds(), connection_kinds(), masked_name_kinds(), index_kinds()})
            all.insert(all.end(), some.begin(), some.end());
        return all;
    }();
    return kinds;
}

const CatalogKind* find_catalog_kind(std::string_view name) {
    const auto kinds = catalog_kinds();
    const auto at = std::ranges::find(kinds, name, &CatalogKind::name);
    return at == kinds.end() ? nullptr : &*at;
}

Status check_object(const CatalogKind& kind, std::string_view name, const ObjectBody& body, Format in_force) {
    CHECK(body.size() == kind.members.size());
    if (!kind.plural.empty() || (kind.is_claimed && !sql::companion_suffix(name).empty())) TRY(sql::check_name(name));
    for (std::size_t i = 0; i < body.size(); i++) {
        const CatalogKind::Member& member = kind.members[i];
        if (member.is_required && body[i].find_first_not_of(" \t\r\n") == std::string::npos)
            return make_error(Errc::invalid_argument, "a ", kind.noun, " needs ", member.name);
        if (body[i].find('\0') != std::string::npos)
            return make_error(Errc::invalid_argument, member.name, " holds a NUL");
        if (body[i].size() <= member.bytes_max) continue;
        if (is_binding(member))
            return make_error(Errc::too_large, "the column lists of all that a ", kind.noun,
                              " reads are limited to 1 MiB; read fewer or narrower tables");
        const bool is_round = member.bytes_max % limits::kib == 0;
        return make_error(
            Errc::too_large, "the member ", member.name, " of a ", kind.noun, " is limited to ",
            is_round ? concat(member.bytes_max / limits::kib, " KiB") : concat(member.bytes_max, " bytes"));
    }
    if (kind.check != nullptr) TRY(kind.check(body));
    // Last, because only a valid request is worth sending again.
    TRY(require_format(in_force, kind.since, "a " + kind.noun));
    for (std::size_t i = 0; i < body.size(); i++) {
        if (!body[i].empty())
            TRY(require_format(in_force, kind.members[i].since,
                               concat("a ", kind.noun, " with ", kind.members[i].name)));
    }
    if (kind.name == "dashboard") TRY(require_format_of_variables(body, in_force));
    return {};
}

std::size_t stored_members(const CatalogKind& kind, const ObjectBody& body) {
    std::size_t count = body.size();
    while (count > 0 && body[count - 1].empty() && kind.members[count - 1].is_appended)
        --count;
    return count;
}

std::string select_objects(const CatalogKind& kind) {
    std::string now = "SELECT name", before = " UNION ALL SELECT name";
    for (std::size_t i = 0; i < kind.members.size(); i++) {
        const CatalogKind::Member& member = kind.members[i];
        if (is_binding(member)) continue;
        const std::string absent = member.is_json ? "NULL" : "''", name = store::quote_name(member.name);
        now += concat(", coalesce(m", i, ", ", absent, ") AS ", name);
        before += ", " + (i < log::saved_query_members ? name : absent);
    }
    now += ", created_at, updated_at FROM main._catalog_objects WHERE kind = " + store::quote_text(kind.name);
    return kind.name == log::saved_query_kind_name ? now + before + ", created_at, updated_at FROM main._queries" : now;
}

Error no_object(const CatalogKind& kind, std::string_view name) {
    return {Errc::not_found, concat("there is no ", kind.noun, " named ", name)};
}

std::vector<std::pair<std::string_view, const CatalogObject*>> objects_of(const ObjectMap& all,
                                                                          const CatalogKind& kind) {
    std::vector<std::pair<std::string_view, const CatalogObject*>> found;
    for (auto at = all.lower_bound({kind.name, {}}); at != all.end() && at->first.first == kind.name; ++at)
        found.emplace_back(at->first.second, at->second.get());
    return found;
}

}  // namespace weir::apply

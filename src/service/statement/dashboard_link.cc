#include "statement/dashboard_link.h"

#include "base/json.h"
#include "definitions/archive_objects.h"
#include "definitions/saved_query.h"
#include "statement/freshness.h"
#include "statement/stored_sql.h"

#include <set>
#include <utility>

namespace weir::statement {
namespace {

using apply::DashboardMember;

std::set<std::string> sql_of_tiles(const apply::ObjectBody& dashboard) {
    std::set<std::string> texts;
    for (const Json& tile : json_or_null<Json>(dashboard[DashboardMember::tiles]))
        texts.insert(tile.value("sql", ""));
    return texts;
}

bool shows_same_rows(const apply::ObjectBody& a, const apply::ObjectBody& b) {
    const auto variables = [](const apply::ObjectBody& body) {
        const Json list = json_or_null<Json>(body[DashboardMember::variables]);
        return list.empty() ? Json() : list;
    };
    return sql_of_tiles(a) == sql_of_tiles(b) && variables(a) == variables(b) &&
           a[DashboardMember::range] == b[DashboardMember::range];
}

// Returns whether there was one.
Result<bool> drop_link(const Context& context, const std::string& name) {
    const apply::CatalogKind& kind = *apply::find_catalog_kind(apply::dashboard_link_kind);
    if (!context.catalog.snapshot()->objects->contains({kind.name, name})) return false;
    const Result<catalog::Changed> dropped = context.catalog.drop_object(kind, name);
    if (!dropped && dropped.error().code != Errc::not_found) return dropped.error();
    return true;
}

}  // namespace

Result<catalog::Changed> save_dashboard(const Context& context, const auth::Caller& caller, const std::string& name,
                                        apply::ObjectBody body) {
    const apply::CatalogKind& kind = *apply::find_catalog_kind("dashboard");
    body.resize(kind.members.size());
    const bool may_share = caller.role == auth::Role::admin && !caller.streams.is_limited();
    if (may_share) return save_sql(context, kind, name, std::move(body));
    TRY(check_ready(context));
    TRY(apply::check_object(kind, name, body, context.catalog.snapshot()->format));
    if (!catch_up_with_leader(context).is_current())
        return Error{Errc::recovering, "this node is behind, or has no leader; nothing was changed: send it again"};
    const auto objects = context.catalog.snapshot()->objects;
    const auto old = objects->find({kind.name, name});
    if (old != objects->end() && shows_same_rows(old->second->body, body))
        return save_sql(context, kind, name, std::move(body));
    // First, so that the link never opens the new text. An admin may share the old text while the new one is saved.
    const bool had_link = TRY(drop_link(context, name));
    catalog::Changed saved = TRY(save_sql(context, kind, name, std::move(body)));
    if (TRY(drop_link(context, name)) || had_link)
        saved.warnings.emplace_back(WarningCode::outcome,
                                    concat("the link to dashboard ", name,
                                           " has ended, because its SQL, variables or range have changed. An admin can "
                                           "make a new one"));
    return saved;
}

}  // namespace weir::statement

#include "query/bindings.h"

#include "base/reason.h"
#include "binder/tokens.h"
#include "definitions/stored_sql.h"

#include <utility>
#include <vector>

namespace weir::query {

Result<Warnings> check_bindings(CatalogReader& catalog, const QueryRequest& request) {
    using Named = std::pair<std::string, sql::BoundSql>;
    std::vector<Named> texts;
    texts.reserve(request.bindings.size());
    for (const QueryRequest::Binding& binding : request.bindings)
        texts.emplace_back(binding.view, TRY(apply::decode_binding(binding.encoded)));
    std::string missing;
    apply::Relations relations(
        [&](std::string_view name) {
            const sql::TableShape* shape = catalog.find(name);
            if (shape == nullptr) missing = name;
            return shape;
        },
        [&catalog](std::string_view name) { return catalog.stream_named(name); },
        [&texts](const std::string& name) {
            const Named* view = sql::find_named(texts, name, &Named::first);
            return view != nullptr ? std::optional(view->second) : std::nullopt;
        });
    Status first;
    for (const auto& [view, text] : texts)
        if (std::optional<sql::Drift> drift = relations.drift(text); drift && first)
            first = prefixed(Status(std::move(drift->error)), view.empty() ? "" : "in view " + view + ": ");
    if (!first && (missing.empty() || !request.scope.is_limited())) return first.error();
    // The full message could reveal a table outside the key's scope.
    if (!first)
        return with_reason(Reason::no_such_table, make_error(Errc::not_found, "no such table: ", missing), missing);
    Warnings doubts;
    for (const auto& [view, text] : texts) {
        sql::BoundSql present = relations.bind(text);
        present.note_replaced_columns(text);
        if (const std::string doubt = present.replacement_doubt(); !doubt.empty())
            doubts.emplace_back(WarningCode::changed_meaning,
                                concat(view.empty() ? "this SQL" : "view " + view, doubt));
    }
    return doubts;
}

}  // namespace weir::query

#include "sql/flow_doubts.h"

#include "base/semantics_rules.h"
#include "base/text.h"
#include "binder/doubts.h"
#include "binder/tokens.h"
#include "binder/zones.h"
#include "sql/window_query.h"
#include "syntax/parser.h"

#include <algorithm>
#include <string>
#include <variant>

namespace weir::sql {
namespace {

// Returns false if the text is no query.
bool add_doubts_of(const std::string& query, int semantics, const FindShape& find, FlowDoubts& all,
                   const std::string& zone_of_windows = {}) {
    const auto parsed = syntax::read_query(query, syntax::Grammar::weir);
    if (!parsed) return false;
    const syntax::Tree& tree = parsed.value().tree;
    const int rules = semantics == 0 ? semantics_newest : std::max(semantics, since::exact_types);
    const RewrittenQuery bound =
        zone_of_windows.empty() ? binder::flow_as_query(tree, *parsed.value().root, find, rules)
                                : binder::zoned_flow_as_query(tree, *parsed.value().root, find, rules, zone_of_windows);
    add_all(all.warnings, bound.warnings);
    for (const std::string& result : bound.old_results)
        if (std::ranges::count(all.old_results, result) == 0) all.old_results.push_back(result);
    all.members.insert(all.members.end(), bound.members.begin(), bound.members.end());
    all.ordered_texts.insert(all.ordered_texts.end(), bound.ordered_texts.begin(), bound.ordered_texts.end());
    all.sampled.insert(all.sampled.end(), bound.sampled.begin(), bound.sampled.end());
    return true;
}

std::string select_as_query(const FlowQuery& select) {
    std::vector<std::string> items;
    for (const FlowItem& item : select.items)
        if (!item.is_star) items.push_back(item.value.sql + "\n");
    if (!select.delete_when.sql.empty()) items.push_back(concat("NOT (", select.delete_when.sql, "\n)"));
    return concat("SELECT ", items.empty() ? "1" : join_with(items, ", "), " FROM ", quoted_name(select.stream),
                  joins_text(select.alias, select.joins), select.where.sql.empty() ? "" : "\nWHERE ", select.where.sql);
}

}  // namespace

FlowDoubts flow_doubts(const Statement& statement, const FindShape& find) {
    FlowDoubts all;
    if (const auto* view = std::get_if<CreateView>(&statement); view != nullptr && !view->is_refreshed()) {
        if (add_doubts_of(view->window.zone.empty() ? view->query.sql : query_without_window_zone(*view),
                          view->semantics, find, all, view->window.zone))
            return all;
        // The canonical text lacks what only views can say, such as FOR SYSTEM_TIME.
        if (const Result<CreateView> plain = stored_view(canonical(*view)))
            add_doubts_of(plain.value().query.sql, view->semantics, find, all, view->window.zone);
    }
    const auto* stream = std::get_if<CreateStream>(&statement);
    if (stream == nullptr) return all;
    if (stream->query && !stream->query->is_from_topic && !stream->query->is_changes)
        for (const FlowQuery* select : stream->query->selects())
            add_doubts_of(select_as_query(*select), stream->query->semantics, find, all);
    for (const record::Column& column : stream->schema.columns) {
        const std::string& check = column.check_as_written;
        if (!check.empty())
            add_doubts_of(concat("SELECT 1 FROM ", quoted_name(stream->name), " WHERE ", check), 0, find, all);
    }
    return all;
}

}  // namespace weir::sql

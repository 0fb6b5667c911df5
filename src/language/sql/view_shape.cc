#include "sql/view_shape.h"

#include "binder/binder.h"
#include "binder/rewrite.h"
#include "record/time.h"
#include "sql/flow_expressions.h"
#include "sql/row_plan.h"
#include "syntax/parser.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::sql {
namespace {

std::vector<TimeBucket> buckets_of_query(const std::string& text, const FindShape& find) {
    const auto parsed = syntax::read_query(text, syntax::Grammar::weir);
    if (!parsed) return {};
    return binder::query_buckets(parsed.value().tree, *parsed.value().root, find);
}

// The end of a month is in the next one, so it is only labelled as a day.
TimeBucket bucket_of_window(const ViewWindow& window, bool is_start, bool has_event_days) {
    constexpr std::int64_t calendar_day_ms = 86'400'000;
    if (window.kind == WindowKind::session || window.slide <= 0) return {};
    const std::string zone = has_event_days ? "" : window.zone.empty() ? "UTC" : window.zone;
    if (is_start) return {window.in_months ? concat(window.slide, "mo") : record::format_duration(window.slide), zone};
    return window.in_months || window.slide % calendar_day_ms == 0 ? TimeBucket{"1d", zone} : TimeBucket();
}

}  // namespace

TableShape view_shape(const CreateView& view, const record::Schema& schema) {
    TableShape shape;
    shape.name = view.name;
    if (view.is_row_view) {
        for (const Printed& one : view.printed)
            if (one.written.starts_with(printed_column))
                shape.columns.emplace_back(one.written.substr(printed_column.size()), one.type);
        return shape;
    }
    FlowExpressions expressions(view.semantics, view.printed);
    const TableShape row = slot_shape(view, schema, expressions);
    std::size_t next_aggregate = view.keys.size();
    for (const ViewItem& item : view.items) {
        const std::string type =
            !item.computed.empty()
                ? expressions.type_of(slot_text(item.computed, view.keys.size()).sql, row)
                : row.columns[item.is_aggregate ? next_aggregate++ : static_cast<std::size_t>(item.key)].second;
        shape.columns.emplace_back(item.name, view_column_type(type, view.semantics));
    }
    return shape;
}

std::vector<TimeBucket> view_buckets(const CreateView& view, bool has_event_days, const FindShape& find) {
    if (!view.refresh.zone.empty()) {
        const Result<RewrittenQuery> query = rewrite_query(view.query.sql, find, {}, view.refresh.zone);
        return query ? query.value().buckets : std::vector<TimeBucket>();
    }
    if (view.is_row_view) return buckets_of_query(view.query.sql, find);
    std::vector<TimeBucket> buckets;
    for (const ViewItem& item : view.items) {
        TimeBucket& bucket = buckets.emplace_back();
        if (item.is_aggregate || !item.computed.empty() || item.key < 0) continue;
        const ViewKey& key = view.keys[static_cast<std::size_t>(item.key)];
        if (key.kind != ViewKey::Kind::expression)
            bucket = bucket_of_window(view.window, key.kind == ViewKey::Kind::window_start, has_event_days);
        else if (const auto own = buckets_of_query("SELECT " + key.sql, find); !own.empty())
            bucket = own[0];
    }
    return buckets;
}

}  // namespace weir::sql

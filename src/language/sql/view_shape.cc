#include "sql/view_shape.h"

#include "base/text.h"
#include "binder/binder.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "binder/zones.h"
#include "record/time.h"
#include "sql/flow.h"
#include "sql/flow_buckets.h"
#include "sql/flow_expressions.h"
#include "sql/origin.h"
#include "sql/row_plan.h"
#include "sql/window_query.h"
#include "syntax/parser.h"

#include <algorithm>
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

// A flow from the PostgreSQL port says which columns have no time zone. For any other, its SELECT does.
void mark_wall_clocks(std::vector<TimeBucket>& buckets, const TableShape& shape, const std::string& origin,
                      const std::string& select, const FindShape& find) {
    const Origin stated = Origin::of(origin);
    const std::vector<TimeBucket> bound = origin.empty() ? buckets_of_query(select, find) : std::vector<TimeBucket>();
    for (std::size_t c = 0; c < shape.columns.size(); ++c) {
        const std::string& name = shape.columns[c].first;
        const bool is_local = origin.empty() ? c < bound.size() && bound[c].zone == wall_clock_zone
                                             : stated.type_of(name) == OriginType::timestamp;
        if (is_local && name != shape.event_time) {
            buckets.resize(std::max(buckets.size(), c + 1));
            buckets[c].zone = wall_clock_zone;
        } else if (!origin.empty() && c < buckets.size() && buckets[c].zone == wall_clock_zone) {
            buckets[c] = {};
        }
    }
}

}  // namespace

std::string query_without_window_zone(const CreateView& view) {
    if (view.window.zone.empty() && !view.window.offset_ms) return view.query.sql;
    CreateView plain = view;
    plain.window.zone.clear();
    plain.window.offset_ms.reset();
    const Result<CreateView> stored = stored_view(canonical(plain));
    return stored ? stored.value().query.sql : view.query.sql;
}

std::vector<TimeBucket> flow_buckets(const CreateView& view, bool has_event_days, const FindShape& find) {
    std::vector<TimeBucket> buckets = view_buckets(view, has_event_days, find);
    TableShape shape = view.is_row_view ? view_shape(view, {}) : TableShape();
    for (std::size_t c = 0; !view.is_row_view && c < view.items.size(); ++c)
        shape.columns.emplace_back(view.items[c].name, "");
    mark_wall_clocks(buckets, shape, view.origin, query_without_window_zone(view), find);
    return buckets;
}

std::vector<TimeBucket> flow_buckets(const CreateStream& derived, const TableShape& shape, const FindShape& find) {
    std::vector<TimeBucket> buckets = shape.buckets;
    if (!derived.query || derived.query->is_from_topic || derived.query->is_changes) return buckets;
    const FlowQuery& select = *derived.query;
    std::vector<std::string> items;
    items.reserve(select.items.size());
    for (const FlowItem& item : select.items)
        items.push_back(item.is_star ? "*" : item.value.sql + "\n");
    mark_wall_clocks(buckets, shape, derived.origin,
                     concat("SELECT ", join_with(items, ", "), " FROM ", quoted_name(select.stream),
                            joins_text(select.alias, select.joins)),
                     find);
    return buckets;
}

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

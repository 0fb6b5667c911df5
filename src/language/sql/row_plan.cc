#include "sql/row_plan.h"

#include "base/limits.h"
#include "base/number_text.h"
#include "base/semantics_rules.h"
#include "binder/search.h"
#include "sql/alter_view.h"
#include "sql/flow_searches.h"
#include "sql/rows/planner.h"
#include "sql/stream_statements.h"
#include "syntax/parser.h"
#include "types/type.h"

#include <algorithm>
#include <array>
#include <numeric>

namespace weir::sql {

Result<RowPlan> plan_rows(const CreateView& view, const FindStream& find, const CheckExpression& check) {
    if (view.is_refreshed()) return RowPlan{{}, view.printed, {}};
    const auto query = TRY(with_origin(syntax::read_query(view.query.sql, syntax::Grammar::weir), view.query.places));
    const FindStream wider = with_record_columns(view, find);
    return with_origin(RowViewPlanner(view, query.tokens, wider, check).plan(*query.root), view.query.places);
}

Status check_time_column(const record::Stream& stream, const ViewWindow& window) {
    if (stream.schema.has_event_days() && !window.zone.empty() && !same_word(window.zone, "UTC"))
        return make_error(Errc::invalid_argument, "the EVENT TIME of ", stream.name,
                          " is a DATE, which is the same in every zone: leave ZONE out");
    const int time = stream.schema.event_time;
    const std::string name = time < 0 ? "_append_time" : stream.schema.columns[static_cast<std::size_t>(time)].name;
    if (window.time_column.empty() || same_word(window.time_column, name)) return {};
    return Error{Errc::invalid_argument,
                 concat("windows over ", stream.name, " follow ", name, ", not ", window.time_column,
                        "; a stream's EVENT TIME chooses the column"),
                 0, window.time_position};
}

bool is_row_view_note(const Printed& printed) {
    const auto begins_it = [&printed](std::string_view kind) { return printed.written.starts_with(kind); };
    return std::ranges::any_of(std::array{printed_column, printed_key, printed_width, printed_numbers, printed_order},
                               begins_it);
}

std::vector<std::uint32_t> planned_numbers(const CreateView& view, const record::Stream& source) {
    std::vector<std::uint32_t> numbers;
    for (const Printed& one : view.printed) {
        if (one.written == concat(printed_width, source.name)) {
            numbers.resize(std::min({leading_number<std::size_t>(one.type), std::size_t{source.schema.last_number},
                                     std::size_t{limits::columns_max}}));
            std::iota(numbers.begin(), numbers.end(), 1);
            return numbers;
        }
        if (one.written != concat(printed_numbers, source.name)) continue;
        for (std::size_t at = 0; at < one.type.size(); at = std::min(one.type.find(' ', at), one.type.size()) + 1)
            numbers.push_back(leading_number<std::uint32_t>(std::string_view(one.type).substr(at)));
        return numbers;
    }
    for (std::size_t c = 0; c + (source.is_table() ? 1 : 0) < source.schema.columns.size(); ++c)
        numbers.push_back(source.schema.columns[c].number);
    return numbers;
}

void renumber_columns(CreateView& view, const record::Stream& source, const record::Stream& replacement) {
    constexpr std::uint32_t no_column = 99'999;
    std::string list;
    bool stays = source.name == replacement.name;
    for (const std::uint32_t number : planned_numbers(view, source)) {
        const int old = source.schema.numbered(number);
        const int now =
            old < 0 ? -1 : replacement.schema.column(source.schema.columns[static_cast<std::size_t>(old)].name);
        const std::uint32_t next =
            now < 0 ? no_column : replacement.schema.columns[static_cast<std::size_t>(now)].number;
        stays = stays && next == number;
        append_all(list, list.empty() ? "" : " ", next);
    }
    if (stays) return;
    std::erase_if(view.printed, [&source](const Printed& one) {
        return one.written == concat(printed_width, source.name) || one.written == concat(printed_numbers, source.name);
    });
    const std::string what = concat(printed_numbers, replacement.name);
    view.printed.insert(view.printed.begin(), {what, list, what});
}

record::Column column_of_type(const std::string& name, const std::string& type) {
    record::Column column = member_column(name, std::nullopt);
    const std::string stored = is_days_type(type) ? shown_type(type) : stored_type(type);
    if (stored == some_uuid) {
        types::set_type(column, types::Type::text);
        column.subtype = record::Subtype::uuid;
        return column;
    }
    if (const auto digits = record::DecimalType::named(stored)) {
        types::set_type(column, types::Type::decimal);
        column.precision = digits->precision;
        column.scale = digits->scale;
        return column;
    }
    types::set_type(column, stored == real_duration    ? types::Type::interval
                            : stored == "TIMESTAMP(6)" ? types::Type::microseconds
                            : stored == some_text      ? types::Type::text
                            : stored.ends_with('?')    ? types::Type::any
                                                       : types::type_named(stored).value_or(types::Type::any));
    return column;
}

record::Stream view_as_table(const CreateView& view, const TableShape& shape) {
    record::Stream table;
    table.name = view.name;
    table.is_protected = view.is_protected;
    record::ViewColumns& rows = table.view.emplace();
    for (const auto& [name, type] : shape.columns) {
        table.schema.columns.push_back(column_of_type(name, type));
        table.schema.columns.back().number = ++table.schema.last_number;
        rows.types.push_back(type);
        const std::string first_name = history_of(view, name).first_name;
        rows.first_names.push_back(first_name.empty() ? name : first_name);
    }
    table.schema.columns.push_back(member_column(std::string(deleted_column), record::ColumnType::boolean));
    const auto add_part = [&](std::ptrdiff_t term, const std::string& name) {
        const auto item = std::ranges::find(view.items, static_cast<int>(term), &ViewItem::key);
        table.primary_key.push_back(item == view.items.end() ? -1 : static_cast<int>(item - view.items.begin()));
        rows.key_names.push_back(name);
    };
    rows.has_windows = view.window.kind != WindowKind::none;
    rows.has_sessions = view.window.kind == WindowKind::session;
    rows.keep_ms = view.keep_ms;
    if (rows.has_windows) {
        record::Expiry& expiry = rows.expiries.emplace_back(
            record::Expiry{view.name, view.keep_ms < 0 ? record::retain_forever_ms : view.keep_ms});
        for (const ViewItem& item : view.items)
            if (item.key >= 0 && view.keys[static_cast<std::size_t>(item.key)].kind != ViewKey::Kind::expression)
                expiry.columns.push_back(static_cast<int>(&item - view.items.data()));
    }
    // The key of a row view that groups nothing is that of a table.
    rows.groups_by_value = view.semantics >= since::json_by_value && (!view.is_row_view || view.says_grouping);
    if (rows.has_windows)
        add_part(std::ranges::find(view.keys, ViewKey::Kind::window_start, &ViewKey::kind) - view.keys.begin(),
                 "window_start");
    for (const ViewKey& key : view.keys)
        if (key.kind == ViewKey::Kind::expression) add_part(&key - view.keys.data(), key.name);
    return table;
}

}  // namespace weir::sql

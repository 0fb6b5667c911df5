// The steps of a row view that have no state, and add a part to the key: `unite`, `each` and `window`.
#include "flow/detail/json_elements.h"
#include "flow/event_json.h"
#include "flow/row_flow.h"
#include "stream/row_key.h"
#include "stream/windows.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t row_elements_max = 100'000;
constexpr std::size_t row_elements_bytes_max = 32 * limits::mib;

// Returns the rows that the step `each` makes of one. Errors: too_large, corrupt.
Result<std::vector<std::string>> element_rows(const sql::RowStep& step, std::string_view row) {
    std::vector<std::string> rows;
    std::vector<store::Value> values;
    TRY(read_row(row, values));
    if (row.empty()) return rows;
    const store::Value& argument = values.at(step.keys[0]);
    std::string number, kept;
    if (argument.type == store::ValueType::integer ||
        (argument.type == store::ValueType::real && std::isfinite(argument.real)))
        append_json_number(number, argument);
    for (std::size_t c = 0; c < values.size(); ++c)
        append_row_value(kept, step.used[c] ? values[c] : store::Value());
    std::size_t bytes = 0;
    const auto add = [&](std::string_view key, std::string_view value) -> Status {
        std::string& made = rows.emplace_back(kept);
        append_row_value(made, key.empty() ? store::Value() : store::Value::of(key));
        append_row_value(made, store::Value::of(value));
        append_row_value(made, store::Value::of(json_type_name(value)));
        bytes += made.size();
        if (rows.size() <= row_elements_max && bytes <= row_elements_bytes_max) return {};
        return Error{Errc::too_large, "json_each makes more than 100000 rows or 32 MiB of one row"};
    };
    TRY(for_each_element(argument.type == store::ValueType::text ? argument.text : number, add));
    return rows;
}

// Returns the start and the end of each window that a row is in. A row without a time has one pair of NULLs.
Result<std::vector<std::pair<store::Value, store::Value>>> windows_of_row(const sql::RowStep& step,
                                                                          std::string_view row) {
    std::vector<std::pair<store::Value, store::Value>> all;
    if (row.empty()) return all;
    std::vector<store::Value> values;
    TRY(read_row(row, values));
    const store::Value& time = values.at(step.keys[0]);
    stream::Pane pane;
    if (time.type == store::ValueType::integer)
        stream::Windows{step.window.size, step.window.slide, step.window.offset_ms.value_or(0)}.find_pane(time.integer,
                                                                                                          pane);
    for (const stream::WindowBounds& bounds : pane.windows)
        all.emplace_back(store::Value::of(bounds.start_ms), store::Value::of(bounds.end_ms));
    if (all.empty()) all.emplace_back();
    return all;
}

}  // namespace

Status RowFlow::unite(Step& step, std::size_t input, std::span<RowChange> changes) {
    std::string before, after;  // a row's own key
    stream::append_key_value(before, store::Value::of(static_cast<std::int64_t>(input + 1)));
    for (std::size_t other = 0; other < step.plan.key_parts.size(); ++other)
        for (std::size_t part = 0; other != input && part < step.plan.key_parts[other]; ++part)
            stream::append_key_value(other < input ? before : after, {});
    for (RowChange& change : changes) {
        change.key = concat(before, change.key, after);
        TRY(emit(step, std::move(change)));
    }
    return {};
}

// An element's part of the key is its position, because an object can have one name twice.
// A row beyond the limits has no elements, and is marked as oversized. In an old view, it stops the view.
Status RowFlow::expand(Step& step, std::span<const RowChange> changes) {
    for (const RowChange& change : changes) {
        bool is_oversized = false;
        const auto elements_of = [&](std::string_view row) -> Result<std::vector<std::string>> {
            Result<std::vector<std::string>> made = element_rows(step.plan, row);
            is_oversized = !made && made.error().code == Errc::too_large && step.plan.skips_oversized;
            if (is_oversized) return std::vector<std::string>();
            return made;
        };
        const OversizedGroups::Place place{step.prefix, 0, change.key};
        std::vector<std::string> before = TRY(elements_of(change.before));
        if (is_oversized) TRY(oversized_.remove(place));
        std::vector<std::string> after = TRY(elements_of(change.after));
        if (is_oversized) TRY(oversized_.add(place, {Errc::too_large, "json_each makes too many rows of one row"}));
        before.resize(std::max(before.size(), after.size()));
        after.resize(before.size());
        for (std::size_t i = 0; i < after.size(); ++i) {
            RowChange element{change.key, std::move(before[i]), std::move(after[i])};
            stream::append_key_value(element.key, store::Value::of(static_cast<std::int64_t>(i)));
            TRY(emit(step, std::move(element)));
        }
    }
    return {};
}

// With TUMBLE a row is in one window, and keeps its key.
Status RowFlow::add_windows(Step& step, std::span<const RowChange> changes) {
    for (const RowChange& change : changes) {
        std::map<std::string, RowChange> windowed;
        for (const auto version : {&RowChange::before, &RowChange::after}) {
            for (const auto& [start, end] : TRY(windows_of_row(step.plan, change.*version))) {
                std::string key = change.key;
                if (step.plan.window.kind == sql::WindowKind::hop) stream::append_key_value(key, start);
                std::string& row = windowed[key].*version = change.*version;
                append_row_value(row, start);
                append_row_value(row, end);
            }
        }
        for (auto& [key, one] : windowed)
            TRY(emit(step, {key, std::move(one.before), std::move(one.after)}));
    }
    return {};
}

}  // namespace weir::apply

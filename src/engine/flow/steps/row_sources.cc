// The step `source` of a row view: it takes the events of streams, and the rows of tables and views.
#include "flow/row_flow.h"
#include "flow/terms.h"
#include "stream/row_key.h"
#include "stream/windows.h"

#include <utility>

namespace weir::apply {

Status RowFlow::add_events(ObjectId source, const stream::PartitionRows& events) {
    const record::ColumnBatch& batch = *events.columns;
    std::string text;
    stream::Pane pane;
    for (Step& step : steps_) {
        if (step.plan.source == nullptr || step.plan.source->id != source) continue;
        const sql::ViewWindow& window = step.plan.window;
        const stream::Windows windows{window.size, window.slide, window.offset_ms.value_or(0)};
        for (std::size_t i = 0; i < events.rows.size(); ++i) {
            const std::int64_t said_ms = batch.event_time_ms[events.rows[i]];
            const std::int64_t time_ms = record::is_stamped(said_ms) ? events.append_time_ms : said_ms;
            RowChange event;
            for (const std::int64_t part : {time_ms, events.rank(), events.base_offset + static_cast<std::int64_t>(i)})
                stream::append_key_value(event.key, store::Value::of(part));
            for (std::size_t c = 0; c < step.plan.used.size(); ++c) {
                const auto own = static_cast<std::size_t>(step.plan.columns[c]);
                append_row_value(event.after, step.plan.used[c] ? cell_value(step.plan.source->schema.columns[own],
                                                                             batch, own, events.rows[i], text)
                                                                : store::Value());
            }
            if (window.kind == sql::WindowKind::none) {
                TRY(emit(step, std::move(event)));
                continue;
            }
            windows.find_pane(time_ms, pane);
            for (const stream::WindowBounds& bounds : pane.windows) {
                RowChange windowed{{}, {}, event.after};
                stream::append_key_value(windowed.key, store::Value::of(bounds.start_ms));
                windowed.key += event.key;
                append_row_value(windowed.after, store::Value::of(bounds.start_ms));
                append_row_value(windowed.after, store::Value::of(bounds.end_ms));
                TRY(emit(step, std::move(windowed)));
            }
        }
    }
    return {};
}

Status RowFlow::put(ObjectId source, std::string_view key, const std::vector<store::Value>* row) {
    if (rollup() != nullptr && stream::row_window_start(TRY(windowed_key(key))) < progress_.expired_before_ms)
        return {};
    return change(source, key, nullptr, row);
}

Status RowFlow::change(ObjectId source, std::string_view key, const std::vector<store::Value>* before,
                       const std::vector<store::Value>* row) {
    for (Step& step : steps_) {
        if (step.plan.source == nullptr || step.plan.source->id != source) continue;
        std::string own_key, used;
        if (row != nullptr) TRY(read_source_row(step, key, *row, own_key, used));
        if (!step.plan.gets_old_rows) {
            TRY(change_source(step, key, std::move(own_key), std::move(used)));
            continue;
        }
        step.told_key = key;
        RowChange old;
        if (before != nullptr) TRY(read_source_row(step, key, *before, old.key, old.before));
        TRY(emit_source(step, std::move(old), std::move(own_key), std::move(used)));
    }
    return {};
}

// Appends the row's key in the step, and its used columns.
Status RowFlow::read_source_row(const Step& step, std::string_view stored_key, const std::vector<store::Value>& row,
                                std::string& key, std::string& used) {
    const record::Stream& table = *step.plan.source;
    if (table.view) TRY(view_key_values(table, stored_key, values_, scratch_));
    for (std::size_t part = 0; part < table.primary_key.size(); ++part)
        stream::append_key_value(
            key, table.view ? values_[part] : row.at(static_cast<std::size_t>(table.primary_key[part])));
    used_.clear();
    for (std::size_t c = 0; c < step.plan.used.size(); ++c)
        append_row_value(used_,
                         step.plan.used[c] ? row.at(static_cast<std::size_t>(step.plan.columns[c])) : store::Value());
    used += used_;
    return {};
}

// A key without a type may come as 1 and later as '1'.
Status RowFlow::emit_source(Step& step, RowChange&& old, std::string key, std::string row) {
    if (old.key == key) return emit(step, {std::move(key), std::move(old.before), std::move(row)});
    TRY(emit(step, std::move(old)));
    return emit(step, {std::move(key), {}, std::move(row)});
}

void RowFlow::follow_columns(const record::StreamPtr& table) {
    for (Step& step : steps_) {
        if (step.plan.source == nullptr || step.plan.source->id != table->id) continue;
        for (int& column : step.plan.columns)
            if (column >= 0)
                column =
                    table->schema.numbered(step.plan.source->schema.columns[static_cast<std::size_t>(column)].number);
        step.plan.source = table;
    }
}

Status RowFlow::change_source(Step& step, std::string_view stored_key, std::string key, std::string row) {
    const bool is_in_order = step.plan.source->view && (step.plan.source->view->has_windows || rollup() != nullptr);
    const std::string windowed = rollup() != nullptr ? TRY(windowed_key(stored_key)) : "";
    if (rollup() != nullptr) stored_key = windowed;
    const std::string place = is_in_order ? step.prefix : concat(step.prefix, stored_key);
    const std::string_view name = is_in_order ? stored_key : std::string_view();
    const auto [old_key, old_row] = key_and_row(TRY(state_->get_name(place, name)).value_or(""));
    if (old_row == row && old_key == key) return {};
    RowChange change{std::string(old_key), std::string(old_row), {}};
    TRY(row.empty() ? state_->erase_name(place, name) : state_->put_name(place, name, with_key(key, row)));
    return emit_source(step, std::move(change), std::move(key), std::move(row));
}

Status RowFlow::remove_before(ObjectId source, std::string_view key) {
    if (rollup() != nullptr) return expire_windows(stream::row_window_start(key).value_or(INT64_MIN));
    for (Step& step : steps_) {
        if (step.plan.source == nullptr || step.plan.source->id != source) continue;
        TRY(for_each_item(*state_, drafts_, step.prefix, [&](StateItems::value_type& item) -> Result<bool> {
            if (item.first < key) TRY(change_source(step, item.first, {}, {}));
            return item.first < key;
        }));
    }
    return {};
}

}  // namespace weir::apply

#include "apply/flows/row_flow.h"

#include "apply/flows/event_json.h"
#include "apply/flows/terms.h"
#include "base/wire.h"
#include "os/thread.h"
#include "stream/row_key.h"
#include "stream/windows.h"

#include <algorithm>
#include <map>
#include <numeric>

namespace weir::apply {
namespace {

using store::Value;
using stream::Timeline;
using StepKind = sql::RowStep::Kind;

constexpr std::size_t slice_rows_max = 2048;
constexpr std::size_t slice_bytes_max = limits::mib;
constexpr std::size_t top_bytes_max = 16 * limits::mib;  // of the first rows of one partition

std::string with_key(std::string_view key, std::string_view row) {
    std::string both;
    WireWriter(both).bytes(key);
    return both.append(row);
}

std::pair<std::string_view, std::string_view> key_and_row(std::string_view both) {
    WireReader in(both);
    const std::string_view key = in.bytes();
    return {key, in.take(in.left())};
}

// Keys are compared in the type of the right side's column, or as text if it has none. NULL: it equals no such value.
Value as_join_key(const Value& value, const record::Column& column, std::string& scratch) {
    const bool is_number = value.type == store::ValueType::integer || value.type == store::ValueType::real;
    if (is_number && record::is_sliced(column.type)) {
        scratch.clear();
        append_json_number(scratch, column.is_untyped ? whole_if_possible(value) : value);
        return Value::of(std::string_view(scratch));
    }
    const bool is_parsed = value.type == store::ValueType::text && !record::is_sliced(column.type);
    return whole_if_possible(is_parsed ? key_number(value, column.type) : value);
}

bool reads_events(const sql::RowStep& step) {
    return step.source != nullptr && !step.source->is_table();
}

// Of a row that the step `top` passes on.
std::string top_key(const sql::RowStep& step, std::string_view partition, std::string_view own_key, std::size_t place) {
    std::string key(step.is_ranked || step.count == 1 ? partition : own_key);
    if (step.is_ranked && step.count > 1)
        stream::append_key_value(key, Value::of(static_cast<std::int64_t>(place + 1)));
    return key;
}

}  // namespace

Result<std::unique_ptr<RowFlow>> RowFlow::open(sql::RowPlan plan, Timeline::Options options,
                                               stream::StateDrafts& drafts, Output output) {
    std::unique_ptr<RowFlow> flow(new RowFlow(drafts, std::move(output)));
    flow->state_ = TRY(Timeline::open(std::move(options), drafts));
    for (sql::RowStep& planned : plan.steps) {
        const std::size_t number = flow->steps_.size();
        for (const std::size_t input : planned.inputs)
            flow->steps_[input].reader = number;
        Step& step = flow->steps_.emplace_back(
            Step{std::move(planned), std::string(bytes_of(le16(static_cast<std::uint16_t>(number))))});
        const auto compile = [&step](const std::vector<std::string>& sql) {
            return store::Expression::compile(step.plan.schema, sql, store::Use::again,
                                              {.batch_bytes = 16 * limits::mib}, store::Semantics::fifth);
        };
        std::vector<std::string> computed;
        for (const sql::RowTerm& term : step.plan.terms)
            if (term.column < 0) computed.push_back(term.sql);
        if (!computed.empty()) step.terms = TRY(compile(computed));
        if (!step.plan.where_sql.empty()) step.where = TRY(compile({"(" + step.plan.where_sql + "\n) IS TRUE"}));
    }
    return flow;
}

// ---- From step to step

Status RowFlow::emit(Step& step, RowChange&& change) {
    if (change.before == change.after) return {};
    step.waiting_bytes += change.key.size() + change.before.size() + change.after.size();
    step.waiting.push_back(std::move(change));
    return step.waiting.size() >= slice_rows_max || step.waiting_bytes >= slice_bytes_max ? pass_on(step) : Status();
}

// Recurses as deep as there are steps.
Status RowFlow::pass_on(Step& step) {
    if (step.waiting.empty()) return {};
    std::vector<RowChange> changes = std::exchange(step.waiting, {});
    step.waiting_bytes = 0;
    os::let_others_run();
    TRY(spill_if_large(*state_, drafts_));
    if (step.reader == SIZE_MAX) {
        for (const RowChange& change : changes) {
            if (!holds_) TRY(show(change.key, change.after));
            if (holds_)
                TRY(change.after.empty() ? state_->erase_name("", change.key)
                                         : state_->put_name("", change.key, change.after));
        }
        return {};
    }
    Step& reader = steps_[step.reader];
    if (reader.plan.kind == StepKind::map) return map(reader, changes);
    if (reader.plan.kind == StepKind::top) return top(reader, changes);
    if (reader.plan.kind == StepKind::group) {
        return change_groups(reader.plan, reader.prefix, *state_, changes,
                             [&](RowChange&& change) { return emit(reader, std::move(change)); });
    }
    for (RowChange& change : changes)
        TRY(&step == &steps_[reader.plan.inputs[0]] ? join_left(reader, change) : join_right(reader, change));
    return {};
}

Status RowFlow::drain() {
    for (Step& step : steps_)
        TRY(pass_on(step));
    return spill_if_large(*state_, drafts_);
}

Status RowFlow::start() {
    for (Step& step : steps_) {
        if (step.plan.kind != StepKind::group) continue;
        TRY(change_groups(step.plan, step.prefix, *state_, {},
                          [&](RowChange&& change) { return emit(step, std::move(change)); }));
    }
    return drain();
}

Status RowFlow::show(std::string_view key, std::string_view row) {
    values_.clear();
    TRY(read_row(row, values_));
    return output_(stream::row_key_from(0).append(key), row.empty() ? nullptr : &values_);
}

Status RowFlow::release() {
    holds_ = false;
    return for_each_item("", [this](Items::value_type& item) -> Result<bool> {
        TRY(show(item.first, item.second));
        TRY(state_->erase_name("", item.first));
        return true;
    });
}

Result<RowFlow::Items> RowFlow::read_items(const std::string& key, std::string_view from, std::size_t count_max,
                                           std::size_t bytes_max) {
    Items items;
    std::size_t bytes = 0;
    TRY(state_->for_each_name(key, from, [&](const Timeline::Item& item) -> Result<bool> {
        items.emplace_back(item.name, item.value);
        bytes += item.name.size() + item.value.size();
        return items.size() < count_max && bytes < bytes_max;
    }));
    return items;
}

// In slices, so on_item may use the state. It answers whether to go on.
Status RowFlow::for_each_item(const std::string& key, const std::function<Result<bool>(Items::value_type&)>& on_item) {
    std::string from;
    for (std::size_t count = 2;; count = std::min(4 * count, slice_rows_max)) {
        Items items = TRY(read_items(key, from, count, slice_bytes_max));
        if (items.empty()) return {};
        from = items.back().first + '\0';
        for (Items::value_type& item : items)
            if (!TRY(on_item(item))) return {};
        TRY(spill_if_large(*state_, drafts_));
    }
}

// ---- Sources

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
            for (const std::int64_t part :
                 {time_ms, std::int64_t{events.partition}, events.base_offset + static_cast<std::int64_t>(i)})
                stream::append_key_value(event.key, Value::of(part));
            for (std::size_t c = 0; c < step.plan.used.size(); ++c) {
                const auto own = static_cast<std::size_t>(step.plan.columns[c]);
                append_row_value(event.after, step.plan.used[c] ? cell_value(step.plan.source->schema.columns[own],
                                                                             batch, own, events.rows[i], text)
                                                                : Value());
            }
            if (window.kind == sql::WindowKind::none) {
                TRY(emit(step, std::move(event)));
                continue;
            }
            windows.find_pane(time_ms, pane);
            for (const stream::WindowBounds& bounds : pane.windows) {
                RowChange windowed{{}, {}, event.after};
                stream::append_key_value(windowed.key, Value::of(bounds.start_ms));
                windowed.key += event.key;
                append_row_value(windowed.after, Value::of(bounds.start_ms));
                append_row_value(windowed.after, Value::of(bounds.end_ms));
                TRY(emit(step, std::move(windowed)));
            }
        }
    }
    return {};
}

Status RowFlow::put(ObjectId source, std::string_view key, const std::vector<Value>* row) {
    for (Step& step : steps_) {
        if (step.plan.source == nullptr || step.plan.source->id != source) continue;
        const record::Stream& table = *step.plan.source;
        std::string own_key, used;
        if (row != nullptr) {
            if (table.view) TRY(view_key_values(table, key, values_, scratch_));
            for (std::size_t part = 0; part < table.primary_key.size(); ++part)
                stream::append_key_value(
                    own_key, table.view ? values_[part] : row->at(static_cast<std::size_t>(table.primary_key[part])));
            for (std::size_t c = 0; c < step.plan.used.size(); ++c)
                append_row_value(used,
                                 step.plan.used[c] ? row->at(static_cast<std::size_t>(step.plan.columns[c])) : Value());
        }
        TRY(change_source(step, key, std::move(own_key), std::move(used)));
    }
    return {};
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
    const bool is_in_order = step.plan.source->view && step.plan.source->view->has_windows;
    const std::string place = is_in_order ? step.prefix : concat(step.prefix, stored_key);
    const std::string_view name = is_in_order ? stored_key : std::string_view();
    const auto [old_key, old_row] = key_and_row(TRY(state_->get_name(place, name)).value_or(""));
    if (old_row == row && old_key == key) return {};
    RowChange change{std::string(old_key), std::string(old_row), {}};
    TRY(row.empty() ? state_->erase_name(place, name) : state_->put_name(place, name, with_key(key, row)));
    // A key without a type may come as 1 and later as '1'.
    if (change.key != key) TRY(emit(step, std::exchange(change, {std::move(key), {}, {}})));
    change.after = std::move(row);
    return emit(step, std::move(change));
}

Status RowFlow::remove_before(ObjectId source, std::string_view key) {
    for (Step& step : steps_) {
        if (step.plan.source == nullptr || step.plan.source->id != source) continue;
        TRY(for_each_item(step.prefix, [&](Items::value_type& item) -> Result<bool> {
            if (item.first < key) TRY(change_source(step, item.first, {}, {}));
            return item.first < key;
        }));
    }
    return {};
}

// ---- WHERE and expressions

// The rows before and after each change. Errors: also overloaded.
Result<std::vector<std::string>> RowFlow::mapped(Step& step, std::span<const RowChange> changes) {
    const std::size_t width = step.plan.schema.columns.size();
    std::vector<Value> cells;
    std::vector<std::size_t> places;  // in the answer, by row of `cells`
    cells.reserve(changes.size() * width);
    for (std::size_t place = 0; place < 2 * changes.size(); ++place) {
        const std::string& row = place % 2 == 0 ? changes[place / 2].before : changes[place / 2].after;
        if (!row.empty()) places.push_back(place);
        TRY(read_row(row, cells));
        if (cells.size() != places.size() * width)
            return Error{Errc::corrupt, "the state of a view does not match its definition"};
    }
    std::vector<std::uint32_t> rows(places.size());
    std::iota(rows.begin(), rows.end(), 0);
    store::Evaluated evaluated;
    if (step.where) {
        TRY(step.where->evaluate_values(cells, rows, evaluated));
        std::erase_if(rows, [&evaluated](std::uint32_t row) { return evaluated.values[row].integer == 0; });
    }
    if (step.terms && !rows.empty()) TRY(step.terms->evaluate_values(cells, rows, evaluated));
    std::vector<std::string> made(2 * changes.size());
    std::size_t next = 0, bytes = 0;
    for (const std::uint32_t row : rows) {
        std::string& out = made[places[row]];
        for (const sql::RowTerm& term : step.plan.terms)
            append_row_value(out, term.column < 0 ? evaluated.values[next++]
                                                  : cells[row * width + static_cast<std::size_t>(term.column)]);
        bytes += out.size();
        if (bytes > 16 * limits::mib && changes.size() > 1) return Error{Errc::overloaded, "too much at once"};
    }
    return made;
}

Status RowFlow::map(Step& step, std::span<RowChange> changes) {
    Result<std::vector<std::string>> made = mapped(step, changes);
    if (!made && made.error().code == Errc::overloaded) {
        if (changes.size() == 1) return Error{Errc::too_large, "its expressions make more than 16 MiB of one row"};
        TRY(map(step, changes.first(changes.size() / 2)));
        return map(step, changes.subspan(changes.size() / 2));
    }
    std::vector<std::string> rows = TRY(std::move(made));
    for (std::size_t i = 0; i < changes.size(); ++i)
        TRY(emit(step, {std::move(changes[i].key), std::move(rows[2 * i]), std::move(rows[2 * i + 1])}));
    return {};
}

// ---- The first rows

Status RowFlow::top(Step& step, std::span<const RowChange> changes) {
    struct Move {
        std::string name;
        const RowChange* comes = nullptr;  // null: it goes
    };
    std::map<std::string, std::vector<Move>> partitions;
    for (const RowChange& change : changes) {
        for (const std::string* row : {&change.before, &change.after}) {
            if (row->empty()) continue;
            values_.clear();
            TRY(read_row(*row, values_));
            Move& move = partitions[key_of_columns(values_, step.plan.keys)].emplace_back();
            append_order(move.name, values_, step.plan.order);
            move.name += change.key;
            move.comes = row == &change.after ? &change : nullptr;
        }
    }
    const std::size_t count = step.plan.count;
    for (const auto& [partition, moves] : partitions) {
        const std::string key = step.prefix + partition;
        const Items before = TRY(read_items(key, "", count, top_bytes_max));
        bool is_changed = false;
        for (const Move& move : moves) {
            const bool is_beyond = before.size() == count && move.name > before.back().first;
            is_changed = is_changed || !is_beyond;
            if (move.comes == nullptr)
                TRY(state_->erase_name(key, move.name));
            else if (!is_beyond || !step.plan.only_grows)
                TRY(state_->put_name(key, move.name, with_key(move.comes->key, move.comes->after)));
        }
        if (!is_changed) continue;
        const Items after = TRY(read_items(key, "", count, top_bytes_max));
        // Events never go, so those beyond the first are never needed again.
        const std::string beyond = after.empty() ? "" : after.back().first + '\0';
        if (after.size() < count && TRY(state_->at_or_after_name(key, beyond)))
            return Error{Errc::too_large, "its first rows have more than 16 MiB together"};
        while (step.plan.only_grows) {
            const auto extra = TRY(state_->at_or_after_name(key, beyond));
            if (!extra) break;
            TRY(state_->erase_name(key, std::string(extra->name)));
        }
        TRY(pass_top(step, partition, before, after));
    }
    return {};
}

Status RowFlow::pass_top(Step& step, const std::string& partition, const Items& before, const Items& after) {
    std::map<std::string, RowChange> changes;
    for (const Items* items : {&before, &after}) {
        for (std::size_t i = 0; i < items->size(); ++i) {
            if (i < std::min(before.size(), after.size()) && before[i] == after[i]) continue;
            const auto [own_key, row] = key_and_row((*items)[i].second);
            std::string key = top_key(step.plan, partition, own_key, i);
            RowChange& change = changes[key];
            change.key = std::move(key);
            std::string& shown = items == &before ? change.before : change.after;
            shown = row;
            if (step.plan.is_ranked) append_row_value(shown, Value::of(static_cast<std::int64_t>(i + 1)));
        }
    }
    for (auto& [key, change] : changes)
        TRY(emit(step, std::move(change)));
    return {};
}

// ---- Joins

// Empty: the row can have no partner, or there is no row.
Result<std::string> RowFlow::join_key(const Step& step, std::string_view row, bool is_left) {
    values_.clear();
    TRY(read_row(row, values_));
    std::string key = row.empty() ? "" : "=", text;
    for (std::size_t part = 0; !row.empty() && part < step.plan.keys.size(); ++part) {
        const std::size_t right = step.plan.right_keys[part];
        const Value value = as_join_key(values_.at(is_left ? step.plan.keys[part] : right),
                                        step.plan.right_schema.columns[right], text);
        if (value.type == store::ValueType::null) return std::string();
        stream::append_key_value(key, value);
    }
    return key;
}

// What follows a left row with this key. Should two right rows have it, as 1 and '1' do, the first is the partner.
Result<std::string> RowFlow::partner(const Step& step, const std::string& key) {
    const auto found = key.empty() ? std::nullopt : TRY(state_->at_or_after_name(step.prefix + 'r' + key, ""));
    std::string row(found ? found->value : std::string_view());
    for (std::size_t c = 0; !found && c < step.plan.right_schema.columns.size(); ++c)
        append_row_value(row, {});
    append_row_value(row, found ? Value::of(std::int64_t{1}) : Value());
    return row;
}

Status RowFlow::join_left(Step& step, RowChange& change) {
    const std::string old_key = TRY(join_key(step, change.before, true)), key = TRY(join_key(step, change.after, true));
    if (!old_key.empty() && old_key != key) TRY(state_->erase_name(step.prefix + 'l' + old_key, change.key));
    if (!key.empty()) TRY(state_->put_name(step.prefix + 'l' + key, change.key, change.after));
    if (!change.before.empty()) change.before += TRY(partner(step, old_key));
    if (!change.after.empty()) change.after += TRY(partner(step, key));
    return emit(step, std::move(change));
}

Status RowFlow::join_right(Step& step, const RowChange& change) {
    const std::string old_key = TRY(join_key(step, change.before, false)),
                      new_key = TRY(join_key(step, change.after, false));
    for (const std::string* key : {&old_key, &new_key}) {
        if (key->empty() || (key == &old_key && old_key == new_key)) continue;
        const std::string before = TRY(partner(step, *key)), place = step.prefix + 'r' + *key;
        TRY(key == &old_key ? state_->erase_name(place, change.key)
                            : state_->put_name(place, change.key, change.after));
        const std::string after = TRY(partner(step, *key));
        if (before == after) continue;
        TRY(for_each_item(step.prefix + 'l' + *key, [&](Items::value_type& left) -> Result<bool> {
            TRY(emit(step, {std::move(left.first), left.second + before, left.second + after}));
            return true;
        }));
    }
    return {};
}

// ---- DELETE

// Turns a row of the step into one of the view, as far as later steps pass its values on unchanged. True: they also
// pass on its key.
bool RowFlow::follow_row(const Step& from, std::vector<Value>& row) const {
    bool keeps_key = true;
    for (const Step* at = &from; at->reader != SIZE_MAX; at = &steps_[at->reader]) {
        const sql::RowStep& next = steps_[at->reader].plan;
        const bool is_right = at != &steps_[next.inputs[0]];
        keeps_key = keeps_key && !is_right && next.kind != StepKind::group &&
                    (next.kind != StepKind::top || (!next.is_ranked && next.count > 1));
        if (is_right) row.insert(row.begin(), next.schema.columns.size(), Value());
        if (next.kind != StepKind::map && next.kind != StepKind::group) continue;
        const std::vector<Value> input = std::exchange(row, {});
        const auto add = [&](std::size_t column) { row.push_back(column < input.size() ? input[column] : Value()); };
        for (const sql::RowTerm& term : next.terms)
            add(term.column < 0 ? SIZE_MAX : static_cast<std::size_t>(term.column));
        for (const std::size_t key : next.keys)
            add(key);
    }
    return keeps_key;
}

bool RowFlow::shows_events() const {
    std::vector<Value> none;
    return std::ranges::none_of(steps_, [](const Step& step) { return step.plan.kind == StepKind::top; }) &&
           std::ranges::any_of(steps_,
                               [&](const Step& step) { return reads_events(step.plan) && follow_row(step, none); });
}

Status RowFlow::for_each_kept(const OnKept& on_kept) {
    for (const Step& source : steps_) {
        if (!reads_events(source.plan)) continue;
        std::size_t first = source.reader;
        while (first != SIZE_MAX && steps_[first].plan.kind == StepKind::map)
            first = steps_[first].reader;
        if (first != SIZE_MAX) TRY(for_each_kept_by(steps_[first], on_kept));
    }
    return {};
}

Status RowFlow::for_each_kept_by(Step& step, const OnKept& on_kept) {
    std::vector<Value> none;
    const std::string view = follow_row(step, none) ? stream::row_key_from(0) : step.prefix;
    const StepKind kind = step.plan.kind;
    if (kind == StepKind::group && step.plan.keys.empty()) return {};  // it always has its one row
    const std::string prefix = step.prefix + (kind == StepKind::group ? "g" : kind == StepKind::join ? "l" : "");
    return state_->walk_keys(prefix, [&](const std::string& place) -> Status {
        const std::string key = place.substr(prefix.size());
        if (kind == StepKind::group) {
            const auto row = TRY(state_->get_name(place, "r"));
            return row ? on_kept(step, view + key, {key, std::string(*row), {}}) : Status();
        }
        if (kind == StepKind::join) {
            return for_each_item(place, [&](Items::value_type& left) -> Result<bool> {
                TRY(on_kept(step, view + left.first, {left.first, std::move(left.second), {}}));
                return true;
            });
        }
        const Items first = TRY(read_items(place, "", step.plan.count, top_bytes_max));
        for (std::size_t i = 0; i < first.size(); ++i) {
            const auto [own_key, row] = key_and_row(first[i].second);
            TRY(on_kept(step, view + top_key(step.plan, key, own_key, i),
                        {std::string(own_key), std::string(row), {}}));
        }
        return {};
    });
}

Status RowFlow::list_keys(const stream::OnKey& on_key) {
    return for_each_kept([&](Step& step, const std::string& view_key, RowChange&& item) -> Status {
        std::vector<Value> row;
        TRY(read_row(item.before, row));
        if (step.plan.kind == StepKind::group) row.resize(step.plan.keys.size());
        (void)follow_row(step, row);
        return on_key(view_key, row);
    });
}

Status RowFlow::erase(const stream::IsErased& is_erased) {
    TRY(for_each_kept([&](Step& step, const std::string& view_key, RowChange&& item) -> Status {
        if (!is_erased(view_key)) return {};
        if (step.plan.kind == StepKind::top) return top(step, {&item, 1});
        if (step.plan.kind == StepKind::join) return join_left(step, item);
        TRY(erase_group(step.plan, step.prefix, item.key, *state_));
        return emit(step, std::move(item));
    }));
    return drain();
}

}  // namespace weir::apply

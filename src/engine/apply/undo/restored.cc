// The saved rows of a table or a view that an undo brings back (apply/undo/undo.h): the part of Applier::Flows that
// reads them from a copy, and gives them to the new flow.
#include "apply/flows/flows.h"
#include "base/wire.h"
#include "definitions/tables.h"
#include "flow/event_json.h"
#include "flow/terms.h"
#include "stream/row_key.h"

#include <algorithm>
#include <bit>
#include <numeric>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t filled_rows_max = 1024, filled_bytes_max = limits::mib;  // at once

// The reverse of cell_value().
void append_saved_cell(record::ColumnBatch& batch, std::size_t c, const record::Column& column,
                       const store::Value& value) {
    record::ColumnData& cells = batch.columns[c];
    if (!record::is_sliced(column.type)) {
        const bool is_real = column.type == record::ColumnType::real;
        cells.present.push_back(value.is_number() ? 1 : 0);
        cells.number.push_back(is_real ? std::bit_cast<std::int64_t>(value.as_double()) : value.integer);
        return;
    }
    std::string token;
    const bool is_token = column.is_untyped || value.is_number();
    if (is_token) append_json_value(token, column, value);
    cells.present.push_back(value.type != store::ValueType::null ? 1 : 0);
    cells.slice.push_back(record::append_slice(batch.bytes, is_token ? token : value.text));
}

}  // namespace

Status Applier::Flows::for_each_row(View& view, const OnSeedRow& on_row) {
    if (view.op) view.op->release_rows();
    const std::string name = seed_name(view) + "_all";
    TRY(make_seed(name, view));
    std::vector<store::Value> columns;  // a table's seed has more
    return read_seed(name, [&](std::string_view key, const std::vector<store::Value>& row) {
        columns.assign(row.begin(), row.begin() + std::ssize(view.plan.columns));
        return on_row(key, columns);
    });
}

// From here on the saved rows are a seed, which a replay of this entry finds too.
Result<std::string> Applier::Flows::take_saved_rows(const View& view) {
    std::string name = seed_name(view) + "_saved";
    if (self_.writes_rows()) {
        TRY(self_.database_->begin());
        TRY(self_.database_->exec(concat("ALTER TABLE ", saved_rows_table(view.id), " RENAME TO ", name)));
    }
    seeds_.insert(name);
    self_.checkpoints_.want();
    return name;
}

Status Applier::Flows::fill_table(View& view, std::int64_t append_ms) {
    const record::Schema& schema = view.output->def->schema;
    record::ColumnBatch batch;
    batch.reset(schema);
    // They come before all partitions, so that a later change with the same event time wins.
    stream::PartitionRows changes{dead_letter_partition, 0, &batch, {}, append_ms};
    const auto apply_batch = [&]() -> Status {
        std::vector<std::uint32_t> rows(batch.rows);
        std::iota(rows.begin(), rows.end(), 0);
        changes.rows = rows;
        view.changed = view.touched = true;
        TRY(view.table->apply(changes, {}));
        TRY(count_fed(512 * batch.rows + batch.bytes.size()));
        changes.base_offset += std::ssize(rows);
        batch.reset(schema);
        return {};
    };
    TRY(read_seed(TRY(take_saved_rows(view)), [&](std::string_view time, const std::vector<store::Value>& row) {
        for (std::size_t c = 0; c < schema.columns.size(); ++c)
            append_saved_cell(batch, c, schema.columns[c], row.at(c));
        batch.event_time_ms.push_back(WireReader(time).i64());
        return ++batch.rows < filled_rows_max && batch.bytes.size() < filled_bytes_max ? Status() : apply_batch();
    }));
    TRY(apply_batch());
    Status ended = view.table->end_entry(append_ms, self_.options_.groups_max);
    if (ended || ended.error().code != Errc::too_large) return ended;
    view.history.stopped = self_.applied();
    self_.stop_view(view, ended.error().detail);
    return {};
}

std::int64_t Applier::Flows::saved_before_ms(const sql::CreateView& create, const FlowPlan& plan,
                                             const FlowStart& start) const {
    if (!has_fixed_windows(create) || start.saved_columns != plan.view.columns.size()) return INT64_MIN;
    const std::int64_t removed_ms = self_.streams_.at(plan.inputs.at(0)->id)->highest_removed_ms();
    if (removed_ms == INT64_MIN) return start.kept_before_ms;
    const stream::Windows& windows = plan.view.aggregation.windows;
    return std::max(windows.next_start_ms(windows.last_start_ms(removed_ms)), start.kept_before_ms);
}

Status Applier::Flows::keep_saved_rows(View& view) {
    const auto keep = [&]() -> Status {
        const std::string rows = TRY(take_saved_rows(view));
        const auto parts =
            std::ranges::count(view.plan.aggregation.keys, stream::GroupTerm::Kind::input, &stream::GroupTerm::kind);
        std::vector<store::Value> group;
        std::vector<std::string> scratch;
        bool fits = true;
        TRY(read_seed(rows, [&](std::string_view key, const auto&) {
            fits = fits && stream::row_window_start(key) && stream::row_key_values(key, group, scratch) &&
                   std::ssize(group) >= parts;
            return Status();
        }));
        if (!fits && !view.stopped()) self_.stop_view(view, "its saved rows are those of another view: DROP it");
        std::vector<int> kept(view.plan.columns.size());
        std::iota(kept.begin(), kept.end(), 0);
        return view.stopped() ? Status() : keep_history(view, rows, kept);
    };
    return as_failure_of_node(keep(), concat("restoring the rows of ", view.name, ": "));
}

}  // namespace weir::apply

// Joins of a row view that look into a table, and keep no copy of it.
//
// A look-up does that for a side whose rows come from one table through `map` steps, if the join key has that table's
// key. It must see the rows whose changes it has taken, and no later ones. So it first takes the changes that wait in
// those steps, and RowFlow::FindRow answers with the old row where the source step has not been told of the new one.
//
// The state depends on which sides are stored, so other rules in table_side_of() need a new SEMANTICS.
#include "flow/row_flow.h"
#include "flow/steps/row_join.h"
#include "flow/table.h"
#include "record/overflows.h"
#include "stream/row_key.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

std::optional<RowFlow::TableSide> RowFlow::table_side_of(const sql::RowStep& join, std::size_t side) const {
    TableSide found{{join.inputs[side]}, {}};
    std::vector<int> columns;  // for each part of the join key: the column of that step that has it; -1: it is computed
    for (const std::size_t column : side == 0 ? join.keys : join.right_keys)
        columns.push_back(static_cast<int>(column));
    // Ends: a step's inputs are earlier steps.
    while (steps_[found.steps.front()].plan.kind == sql::RowStep::Kind::map) {
        const sql::RowStep& map = steps_[found.steps.front()].plan;
        for (int& column : columns)
            if (column >= 0) column = map.terms[static_cast<std::size_t>(column)].column;
        found.steps.insert(found.steps.begin(), map.inputs[0]);
    }
    const sql::RowStep& source = steps_[found.steps.front()].plan;
    if (!source.gets_old_rows) return std::nullopt;
    for (const int key : source.source->primary_key) {
        const auto part = std::ranges::find_if(columns, [&](int column) {
            return column >= 0 && source.columns[static_cast<std::size_t>(column)] == key;
        });
        if (part == columns.end()) return std::nullopt;
        found.parts.push_back(static_cast<std::size_t>(part - columns.begin()));
        // With a conversion, several rows could have one join key.
        const record::Column& own = source.source->schema.columns[static_cast<std::size_t>(key)];
        const record::Column& compared = join.right_schema.columns[join.right_keys[found.parts.back()]];
        if (own.is_untyped || compared.is_untyped || own.type != compared.type) return std::nullopt;
    }
    return found;
}

void RowFlow::look_into_tables(FindRow find) {
    find_row_ = std::move(find);
    const auto table_of = [this](const TableSide& side) { return steps_[side.steps.front()].plan.source->id; };
    for (Step& step : steps_) {
        const sql::RowStep& plan = step.plan;
        if (plan.kind != sql::RowStep::Kind::join || plan.join.kind != sql::RowJoin::Kind::look_up || plan.join.as_of)
            continue;
        const std::optional<TableSide> left = table_side_of(plan, 0), right = table_side_of(plan, 1);
        if (!right) continue;
        // Changes must not wait on both sides at once. Those of one table are drained before the next table's come.
        step.tables = {left && table_of(*left) != table_of(*right) ? left : std::nullopt, right};
    }
}

void RowFlow::take_steps(RowFlow&& other) {
    steps_ = std::move(other.steps_);
    if (find_row_) look_into_tables(find_row_);
}

void RowFlow::end_changes() {
    for (Step& step : steps_)
        step.told_key.clear();
}

Result<KeyedRow> RowFlow::find_in_table(const TableSide& side, std::string_view join_key) {
    const Step& source = steps_[side.steps.front()];
    const std::string whole = stream::row_key_from(0).append(join_key.substr(1));
    if (!stream::row_key_values(whole, values_, scratch_)) return Error{Errc::corrupt, "a join key is malformed"};
    key_parts_.clear();
    for (const std::size_t part : side.parts)
        key_parts_.push_back(values_.at(part));
    const std::string key = row_key_of(*source.plan.source, key_parts_);
    if (key.empty() || !TRY(find_row_({source.plan.source->id, key, key <= source.told_key}, found_row_)))
        return KeyedRow();
    RowChange row;
    TRY(read_source_row(source, key, found_row_.values, row.key, row.after));
    const record::OverflowScope counted_before(nullptr);
    for (std::size_t i = 1; i < side.steps.size() && !row.after.empty(); ++i)
        row.after = std::move(TRY(mapped(steps_[side.steps[i]], {&row, 1}))[1]);
    return KeyedRow{std::move(row.key), std::move(row.after)};
}

Status RowFlow::change_side(Step& step, std::size_t side, std::span<RowChange> changes) {
    JoinStep joining{step.plan,
                     step.prefix,
                     step.where.get(),
                     *state_,
                     drafts_,
                     oversized_,
                     items_max_,
                     [&](RowChange&& change) { return emit(step, std::move(change)); },
                     [this](std::uint64_t rows) { count_cost(rows); }};
    for (std::size_t one = 0; one < step.tables.size(); ++one) {
        const std::optional<TableSide>& table = step.tables[one];
        if (!table) continue;
        joining.find_row[one] = [this, &found = *table](std::string_view key) { return find_in_table(found, key); };
        for (std::size_t i = 0; one != side && i < table->steps.size(); ++i)
            TRY(pass_on(steps_[table->steps[i]]));
    }
    return change_join(joining, side, changes);
}

}  // namespace weir::apply

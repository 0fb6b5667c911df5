// The part of Applier::Upkeep that makes this node's b-trees (flow/row_indexes.h) match the definitions of indexes.
//
// It compares the two whenever either has changed. So a table that an ALTER, a compaction or a replacement has written
// anew gets its indexes back, without any code in those places.
#include "apply/detail/state.h"
#include "apply/erasing/upkeep.h"
#include "definitions/indexes.h"
#include "definitions/tables.h"
#include "flow/row_indexes.h"
#include "obs/log.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::int64_t index_look_us = 1'000'000;
// A slice writes most pages of the index, however few rows it has. This many take about a tenth of a second.
constexpr std::size_t index_slice_factor = 8;
constexpr std::int64_t sampled_rows_min = 1'000, resampled_growth = 4;

std::vector<std::string> fields_of(const IndexDefinition& index) {
    std::vector<std::string> fields;
    for (const IndexDefinition::Column& column : index.columns)
        fields.push_back(concat('c', column.place));
    return fields;
}

bool begins_with(const std::vector<std::string>& fields, const std::vector<std::string>& first) {
    return fields.size() >= first.size() && std::equal(first.begin(), first.end(), fields.begin());
}

}  // namespace

struct Applier::Upkeep::IndexPlan {
    struct Missing {
        View* view;
        RowIndex index;
        bool is_begun = false;
    };
    std::vector<RowIndex> needless;
    std::vector<Missing> missing;
    std::map<ObjectId, bool> are_complete;  // for each flow with b-trees of its own
    std::string states;                     // the rows of _indexes, as SQL
};

// Definitions with the same columns share a b-tree, and the index by key serves those that it begins with.
Result<Applier::Upkeep::IndexPlan> Applier::Upkeep::plan_indexes(bool has_room) {
    IndexPlan plan;
    std::vector<RowIndex> stored = TRY(read_row_indexes(*self_.database_));
    std::vector<bool> is_used(stored.size());
    std::map<std::string, View*> flows;
    for (const auto& [id, view] : self_.views_)
        if (!stored.empty()) flows[view_table(id)] = view.get();
    for (const IndexDefinition& index : indexes_in(self_.objects_.all())) {
        const auto view = self_.views_.find(index.relation);
        if (view == self_.views_.end() || index.columns.empty()) continue;
        const RowIndex wanted{index.name, view_table(index.relation), fields_of(index)};
        bool is_ready = begins_with(TRY(fields_of_key_index(*self_.database_, wanted.table)), wanted.fields);
        if (!is_ready) {
            const auto found = std::ranges::find_if(stored, [&wanted](const RowIndex& one) {
                return one.table == wanted.table && one.fields == wanted.fields;
            });
            const bool is_begun = found != stored.end();
            if (is_begun) is_used[static_cast<std::size_t>(found - stored.begin())] = true;
            is_ready = is_begun && !found->built_through;
            if (!is_ready) plan.missing.push_back({view->second.get(), is_begun ? *found : wanted, is_begun});
            plan.are_complete.try_emplace(index.relation, true).first->second &= is_ready;
        }
        const char* const state = is_ready ? index_ready : has_room ? index_building : index_waiting;
        append_all(plan.states, plan.states.empty() ? "(" : ", (", index.relation.packed(), ", ",
                   store::quote_text(index.name), ", ", index.columns.front().place, ", ", store::quote_text(state),
                   ')');
    }
    // Those of dropped and retired tables go with their tables.
    for (std::size_t i = 0; i < stored.size(); ++i)
        if (!is_used[i] && flows.contains(stored[i].table)) plan.needless.push_back(std::move(stored[i]));
    return plan;
}

// A sample of a much smaller table would make queries prefer a scan.
Result<bool> Applier::Upkeep::sample_indexes() {
    for (auto& [id, sampled] : sampled_rows_) {
        const std::int64_t rows =
            TRY(self_.database_->connection().integer("SELECT row_count FROM _views WHERE view = ?1", id.packed()));
        if (!self_.views_.contains(id) || rows < std::max(sampled_rows_min, resampled_growth * sampled)) continue;
        TRY(self_.database_->begin());
        TRY(sample_row_indexes(*self_.database_, view_table(id), true));
        sampled = rows;
        return true;
    }
    return false;
}

Status Applier::Upkeep::show_index_states(const std::string& states) {
    store::Database& database = self_.database_->connection();
    if (!index_states_ && TRY(database.integer("SELECT 1 FROM _indexes")) == 0) index_states_ = "";
    if (std::exchange(index_states_, states) == states) return {};
    TRY(self_.database_->begin());
    self_.unsettled_ = true;
    return database.exec(
        concat("DELETE FROM _indexes", states.empty() ? "" : "; INSERT INTO _indexes VALUES ", states));
}

// Takes one step. Returns false if there is none to take.
Result<bool> Applier::Upkeep::work_on_indexes(bool has_room) {
    ViewDatabase& database = *self_.database_;
    const std::int64_t now_us = self_.clock_.monotonic_us();
    if (now_us < next_index_look_us_) return false;
    next_index_look_us_ = now_us + index_look_us;
    const bool has_none = index_states_ == "" && !are_indexes_due_;
    if (has_none) return false;
    if (database.has_waiting_writes()) TRY(database.begin());  // they may create the tables
    const std::int64_t version = TRY(database.connection().integer("PRAGMA schema_version"));
    if (std::exchange(indexed_version_, version) == version && !are_indexes_due_) return sample_indexes();
    IndexPlan plan = TRY(plan_indexes(has_room));
    std::erase_if(sampled_rows_, [&plan](const auto& one) { return !plan.are_complete[one.first]; });
    for (const auto& [id, is_complete] : plan.are_complete)
        if (is_complete) sampled_rows_.try_emplace(id, 0);
    are_indexes_due_ = !plan.needless.empty() || !plan.missing.empty();
    const auto next = std::ranges::find_if(plan.missing, [](const IndexPlan::Missing& one) {
        const StoredRows* const stored = one.view->table ? one.view->table->stored_rows() : nullptr;
        return !one.view->build && (stored == nullptr || stored->has_lasting_layout());
    });
    if (!plan.needless.empty()) {
        TRY(database.begin());
        TRY(drop_row_index(database, plan.needless.front()));
        TRY(sample_row_indexes(database, plan.needless.front().table, false));
        sampled_rows_.clear();
        want_shrink();
    } else if (has_room && next != plan.missing.end()) {
        TRY(database.begin());
        RowIndex index = next->is_begun ? next->index : TRY(begin_row_index(database, next->index));
        if (index.built_through) TRY(extend_row_index(database, index, index_slice_factor * self_.options_.slice_rows));
        if (!index.built_through) obs::log(obs::Level::info, "index_built", {{"index", index.name}});
        if (self_.options_.measures_sizes) note_written(next->view->id);
    } else if (!TRY(sample_indexes())) {
        if (has_room && !plan.missing.empty()) self_.checkpoints_.want();  // it makes a new layout last
        TRY(show_index_states(plan.states));
        return false;
    }
    // An index is shown as ready only after its table was sampled.
    if (!plan.missing.empty()) TRY(show_index_states(plan.states));
    note_indexes();
    return true;
}

}  // namespace weir::apply

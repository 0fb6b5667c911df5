// Where a table's rows are stored: the part of Applier::Flows that creates them, and moves them to format 6.
#include "apply/erasing/purge.h"
#include "apply/flows/flows.h"
#include "base/format_rules.h"
#include "obs/log.h"

#include <string>
#include <utility>
#include <vector>

namespace weir::apply {
namespace {

constexpr const char* table_letter = "T";  // in the state store, behind the prefix of the flow

// The table has changed by then, so a failure cannot be a statement's answer.
Status as_apply_failure(Status status, const std::string& table) {
    if (status || status.error().code == Errc::disk_full) return status;
    return make_error(Errc::io, "storing the rows of ", table, ": ", status.error().detail);
}

}  // namespace

StoredRows::Options Applier::Flows::stored_options(const View& view) const {
    const auto on_written = [&applier = self_, id = view.id](std::string_view key, bool has_row) {
        if (!applier.writes_rows()) return;
        if (applier.changes_.wants(id)) applier.changes_.row(id, key);
        if (has_row) applier.counters_.rows.fetch_add(1, std::memory_order_relaxed);
    };
    return {self_.database_.get(), timeline_options(view, table_letter).prefix + 's', self_.view_cache_,
            self_.options_.table_keys_max, on_written};
}

Status Applier::Flows::open_table(View& view) {
    const record::StreamPtr& def = view.output->def;
    view.table = TRY(Table::open(def, timeline_options(view, table_letter), self_.drafts_));
    if (auto stored =
            TRY(StoredRows::recover(def, stored_options(view), self_.drafts_, *view.table->rows_in_state()))) {
        view.table->use_stored_rows(std::move(stored));
        follow_migration(view);
    }
    for (stream::Timeline* timeline : view.table->timelines())
        view.timelines.push_back(timeline);
    return {};
}

Status Applier::Flows::use_stored_rows(View& view, Result<std::unique_ptr<StoredRows>> stored) {
    if (!stored) return as_apply_failure(stored.error(), view.name);
    view.table->use_stored_rows(std::move(stored).value());
    follow_migration(view);
    view.put_row.reset();
    view.delete_row.reset();
    view.changed = view.touched = true;
    return {};
}

Status Applier::Flows::create_table_rows(View& view) {
    const record::StreamPtr& def = view.output->def;
    if (self_.format() >= since::stored_table_rows)
        return use_stored_rows(view, StoredRows::create(def, stored_options(view)));
    const std::vector<std::size_t> key(def->primary_key.begin(), def->primary_key.end());
    self_.exec_later(rows_table_ddl(view.id, view.plan.columns, key));
    return {};
}

// After the table's stored rows were opened, and whenever their migration may have ended.
void Applier::Flows::follow_migration(View& view) {
    const StoredRows* const stored = view.table->stored_rows();
    stream::Timeline* const old_rows = view.table->rows_in_state();
    if (stored == nullptr || old_rows == nullptr) return;
    if (stored->is_migrating()) {
        if (!migrating_.insert(view.id).second) return;
        obs::log(obs::Level::info, "table_migrating",
                 {{"table", view.name},
                  {"rows", std::to_string(stored->rows())},
                  {"done", std::to_string(stored->migrated_rows())}});
        return;
    }
    if (migrating_.erase(view.id) > 0 || old_rows->items() > 0) {
        obs::log(obs::Level::info, "table_migrated", {{"table", view.name}});
        self_.purge_->note_stale_state();
        self_.removed_.push_back({timeline_options(view, table_letter).prefix + row_item, std::nullopt, true});
        self_.checkpoints_.want();
    }
    std::erase(view.timelines, old_rows);
    view.table->forget_rows_in_state();
}

// After a restart, view.db may have other rows of a build than the state store. So that table waits until it is live.
Status Applier::Flows::migrate_table(View& view) {
    if (!view.table || view.table->stored_rows() != nullptr || view.build) return {};
    TRY(self_.write_dirty_rows(view));
    return use_stored_rows(
        view, StoredRows::begin_migration(view.output->def, stored_options(view), *view.table->rows_in_state()));
}

Status Applier::Flows::migrate_tables() {
    for (auto& [id, view] : self_.views_)
        TRY(migrate_table(*view));
    return {};
}

Result<bool> Applier::Flows::migrate_slice() {
    if (migrating_.empty()) return false;
    View& view = *self_.views_.at(*migrating_.begin());
    TRY(as_apply_failure(view.table->stored_rows()->migrate_slice(), view.name));
    view.changed = self_.unsettled_ = true;
    self_.checkpoints_.note_change();
    follow_migration(view);
    return !migrating_.empty();
}

}  // namespace weir::apply

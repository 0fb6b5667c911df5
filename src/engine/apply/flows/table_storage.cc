// Where a table's rows are stored: the part of Applier::Flows that creates them, and moves them to format 6.
#include "apply/flows/flows.h"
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
    if (auto stored = TRY(StoredRows::recover(def, stored_options(view), self_.drafts_)))
        view.table->use_stored_rows(std::move(stored));
    for (stream::Timeline* timeline : view.table->timelines())
        view.timelines.push_back(timeline);
    return {};
}

Status Applier::Flows::use_stored_rows(View& view, Result<std::unique_ptr<StoredRows>> stored) {
    if (!stored) return as_apply_failure(stored.error(), view.name);
    std::erase(view.timelines, view.table->rows_in_state());
    view.table->use_stored_rows(std::move(stored).value());
    view.put_row.reset();
    view.delete_row.reset();
    view.changed = view.touched = true;
    return {};
}

Status Applier::Flows::create_table_rows(View& view) {
    const record::StreamPtr& def = view.output->def;
    if (self_.format() >= Format::v6) return use_stored_rows(view, StoredRows::create(def, stored_options(view)));
    const std::vector<std::size_t> key(def->primary_key.begin(), def->primary_key.end());
    self_.exec_later(rows_table_ddl(view.id, view.plan.columns, key));
    return {};
}

Status Applier::Flows::migrate_tables() {
    for (auto& [id, view] : self_.views_) {
        stream::Timeline* const rows = view->table ? view->table->rows_in_state() : nullptr;
        if (rows == nullptr) continue;
        obs::log(obs::Level::info, "table_migrating", {{"table", view->name}, {"rows", std::to_string(rows->items())}});
        TRY(self_.write_dirty_rows(*view));
        TRY(use_stored_rows(*view, StoredRows::migrate(view->output->def, stored_options(*view), *rows)));
        self_.removed_.push_back({timeline_options(*view, table_letter).prefix + row_item, std::nullopt, true});
        self_.checkpoint_wanted_ = true;  // or each start would repeat this
    }
    return {};
}

}  // namespace weir::apply

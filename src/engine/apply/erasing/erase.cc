// What DELETE takes out of flows: the part of Applier::Flows that applies log::Erase.
//
// The log never has the condition. A query evaluates it over the flow's rows, and the entry names their keys by keyed
// hashes. Some state has no row, such as an open window with EMIT FINAL. So an entry before the query lists the keys of
// the state in view.db, where the query finds them. From format 7 on, the entry for a table also has the keys of its
// rows, so that apply need not hash all others. The purge removes that entry with the rest of the write-ahead log.
#include "apply/erasing/purge.h"
#include "apply/erasing/rewrites.h"
#include "apply/flows/flows.h"
#include "definitions/row_version.h"
#include "definitions/tables.h"
#include "durable/field_sampler.h"
#include "record/fingerprint.h"

#include <algorithm>

namespace weir::apply {
namespace {

// Whether the flow has rows that stay when its state is erased. `steps` is used only for row views and refreshed views.
bool has_own_rows(FlowType type, const RowFlow* steps) {
    switch (type) {
        case FlowType::aggregation:
        case FlowType::declared_table:
        case FlowType::derived_table:
            return true;
        case FlowType::row_view:
        case FlowType::refreshed_view:
            return steps->shows_events();
        case FlowType::derived_stream:
        case FlowType::waiting_stream:
        case FlowType::change_stream:
            break;
    }
    return false;
}

}  // namespace

Status Applier::Flows::erase(View& view, const log::Erase& erase) {
    if (erase.step == log::Erase::Step::list_keys) return self_.writes_rows() ? list_keys(view) : Status();
    erase.step == log::Erase::Step::late_rows ? self_.purge_->note_removed_rows() : self_.purge_->note_removed(view.id);
    if (erase.step != log::Erase::Step::late_rows) self_.rewrites_->note_removal(view.id);
    const stream::IsErased is_erased = [&](std::string_view key) {
        return std::ranges::binary_search(erase.keys, record::fingerprint(self_.options_.fingerprint_key, key));
    };
    if (self_.writes_rows()) {
        TRY(self_.spill_late());
        TRY(self_.database_->exec(concat("INSERT OR IGNORE INTO _erased_rows VALUES (", view.id.packed(), ", 0)")));
    }
    if (erase.step == log::Erase::Step::late_rows) {
        TRY(remember_hashes(view, erase.keys));
        return erase_late_rows(view, is_erased);
    }
    view.changed = view.touched = true;
    TRY(self_.write_dirty_rows(view));
    TRY(hold_expired_windows(view));
    TRY(erase_held_rows(view, is_erased));
    if (view.kind == FlowKind::view) TRY(remember_hashes(view, erase.keys));
    if (view.stateful()) TRY(view.stateful()->erase(is_erased, self_.drafts_));
    if (view.table) TRY(view.table->forget_deleted_keys(is_erased));
    if (has_own_rows(view.type, view.rows.get())) TRY(erase_rows(view, erase, is_erased));
    if (view.rows && !view.stopped()) TRY(after_telling(view, view.rows->erase(is_erased)));
    if (view.rows) make_due(view);
    if (!erase.keys.empty()) TRY(note_changed_partners(view));
    return drain_readers(view);
}

// A start takes a table's rows back to the checkpoint, so a replay finds the same ones.
Result<std::int64_t> Applier::Flows::erase_whole_keys(View& table, const log::Erase& erase) {
    self_.purge_->note_removed(table.id);
    self_.rewrites_->note_removal(table.id);
    if (self_.writes_rows()) {
        TRY(self_.database_->begin());
        TRY(self_.database_->run("INSERT OR IGNORE INTO _erased_rows VALUES (?1, 0)", table.id.packed()));
    }
    table.changed = table.touched = true;
    TRY(self_.write_dirty_rows(table));
    TRY(table.table->forget_deleted_keys(
        [&erase](std::string_view key) { return std::ranges::binary_search(erase.row_keys, key); }));
    table.table->set_followed(!table.readers.empty());
    const std::uint64_t before = table.table->rows();
    for (const std::string& key : erase.row_keys) {
        if (key.size() < sizeof(beu64) || TRY(table.table->stored_rows()->find(key)).empty()) continue;
        TRY(table.table->erase(key));
        if (table.table->dirty_bytes() > fed_bytes_max) TRY(self_.write_dirty_rows(table));
    }
    const auto rows = static_cast<std::int64_t>(before - table.table->rows());
    TRY(self_.write_dirty_rows(table));
    if (rows > 0) TRY(note_changed_partners(table));
    TRY(drain_readers(table));
    return rows;
}

Status Applier::Flows::list_keys(View& view) {
    store::Database& database = self_.database_->connection();
    const std::string table = keys_table(view.id);
    std::vector<std::size_t> slots;  // for each column: its place in the rows that are listed
    std::string names = "_k", values = "?";
    for (const ViewColumn& column : view.plan.columns)
        slots.push_back(column.slot);
    if (view.kind == FlowKind::stream) {
        // The frames of OVER have columns of the source.
        const std::vector<record::Column>& source = view.inputs[0]->def->schema.columns;
        slots.clear();
        for (const record::Column& column : view.output->def->schema.columns)
            slots.push_back(static_cast<std::size_t>(std::ranges::find(source, column.name, &record::Column::name) -
                                                     source.begin()));
    }
    for (std::size_t c = 0; c < slots.size(); ++c) {
        names += concat(", c", c);
        values += ", ?";
    }
    TRY(self_.database_->begin());
    TRY(database.exec(concat("DROP TABLE IF EXISTS ", table, "; CREATE TABLE ", table,
                             view.kind == FlowKind::stream ? "(" + names + ", _group)"
                                                           : concat(" AS SELECT ", names, ", NULL AS _group FROM ",
                                                                    view_table(view.id), " LIMIT 0"))));
    if (held_rows.of(view.id).rows > 0)
        TRY(database.exec(concat("INSERT INTO ", table, " SELECT ", names, ", NULL FROM ", held_table(view.id))));
    const auto insert = TRY(database.prepare(concat("INSERT INTO ", table, " VALUES (", values, ", ?)")));
    const stream::OnKey on_key = [&](std::string_view key, const std::vector<store::Value>& row) -> Status {
        for (std::size_t c = 0; c < slots.size(); ++c)
            insert->bind(static_cast<int>(c) + 2, slots[c] < row.size() ? row[slots[c]] : store::Value());
        return insert->run(store::Value::of_blob(key));
    };
    if (view.rows)
        return view.rows->list_keys([&](std::string_view key, const auto& row, std::string_view group) {
            insert->bind(static_cast<int>(slots.size()) + 2, group.empty() ? store::Value() : store::Value::of(group));
            return on_key(key, row);
        });
    if (view.table) return view.table->list_deleted_keys(on_key);
    const bool has_all_rows = view.op && view.plan.row_per_group;
    return view.stateful() && !has_all_rows ? view.stateful()->list_keys(on_key) : Status();
}

// Only view.db has the rows of closed windows, and after a crash it may have lost them already. So a replay finds their
// keys in a seed table, as a new reader does (readers.cc).
Status Applier::Flows::erase_rows(View& view, const log::Erase& erase, const stream::IsErased& is_erased) {
    store::Database& database = self_.database_->connection();
    const std::string seed = seed_name(view);
    if (self_.writes_rows()) {
        if (view.op) TRY(self_.remove_old_rows(view));
        TRY(database.exec("CREATE TABLE IF NOT EXISTS " + seed + "(_k BLOB)"));
        const std::string key = view.table ? row_version_sql(view.plan.columns.size()) : "_k";
        const bool has_keys = erase.step == log::Erase::Step::keyed_rows;
        const auto rows = TRY(database.prepare(
            concat("SELECT _k, ", key, " FROM ", view_table(view.id), has_keys ? " WHERE _k = ?1" : " ORDER BY _k")));
        const auto insert = TRY(database.prepare("INSERT INTO " + seed + " VALUES (?)"));
        for (std::size_t i = 0; i < (has_keys ? erase.row_keys.size() : 1); ++i) {
            if (has_keys) rows->bind(1, store::Value::of_blob(erase.row_keys[i]));
            while (TRY(rows->step()))
                if (is_erased(rows->column(1).text)) TRY(insert->run(rows->column(0)));
        }
        if (view.op && view.plan.row_per_group)
            TRY(database.exec(concat("UPDATE _erased_rows SET rows = rows + (SELECT count(*) FROM ", seed,
                                     ") WHERE view = ", view.id.packed())));
    }
    seeds_.insert(seed);
    if (view.table) view.table->set_followed(!view.readers.empty());
    const auto keys = TRY(database.prepare("SELECT _k FROM " + seed));
    while (TRY(keys->step())) {
        const std::string key(keys->column(0).text);
        TRY(view.table ? view.table->erase(key) : self_.write_row(view, key, nullptr));
        if (view.table && view.table->dirty_bytes() > fed_bytes_max) TRY(self_.write_dirty_rows(view));
    }
    return view.table ? self_.write_dirty_rows(view) : Status();
}

Status Applier::Flows::erase_late_rows(View& view, const stream::IsErased& is_erased) {
    if (!self_.writes_rows() || !view.stateful()) return {};
    const std::string table = late_table(view.id), key = late_key_sql(view.op != nullptr);
    const auto rows = TRY(self_.database_->prepare(concat("SELECT partition, \"offset\", ", key, " FROM ", table)));
    const auto remove = TRY(self_.database_->prepare(
        concat("DELETE FROM ", table, " WHERE partition = ? AND \"offset\" = ? AND ", key, " = ?")));
    while (TRY(rows->step()))
        if (is_erased(rows->column(2).text)) TRY(remove->run(rows->column(0), rows->column(1), rows->column(2)));
    return {};
}

Status Applier::Flows::forget_events(const log::Remove& removed) {
    const Stream& stream = *self_.streams_.at(removed.stream);
    const auto delete_where = [&](const std::string& rows, const char* offset) -> Status {
        if (!self_.writes_rows()) return {};
        TRY(self_.spill_late());
        const auto remove =
            TRY(self_.database_->prepare(concat("DELETE FROM ", rows, " AND ", offset, " BETWEEN ?1 AND ?2 - 1")));
        for (const log::OffsetRange& range : removed.offsets)
            TRY(remove->run(range.from, range.to));
        return {};
    };
    const std::string of_stream = concat(" WHERE stream = ", removed.stream.packed());
    if (removed.partition == dead_letter_partition) return delete_where("_resent" + of_stream, "id");
    TRY(forget_omitted_events(removed));
    // The name of a member may be personal data, and the sample does not know which events had it.
    self_.fields_->forget(removed.stream);
    self_.fields_->emptied().insert(removed.stream);
    self_.exec_later("DELETE FROM _fields" + of_stream);
    const auto is_removed = [&removed](PartitionNo partition, std::int64_t offset) {
        const auto range = std::ranges::upper_bound(removed.offsets, offset, {}, &log::OffsetRange::to);
        return partition == removed.partition && range != removed.offsets.end() && range->from <= offset;
    };
    for (View* view : stream.views) {
        if (view->unmatched) {
            TRY(view->unmatched->forget(removed));
            view->changed = view->touched = true;
        }
        if (view->rows && view->rows->reads_clock() && !view->stopped()) {
            TRY(after_telling(*view, view->rows->forget_events(removed.stream, is_removed)));
            make_due(*view);
        }
        for (std::size_t input = 0; view->stateful() && input < view->inputs.size(); ++input) {
            if (view->inputs[input] != &stream) continue;
            TRY(delete_where(concat(late_table(view->id), " WHERE partition = ", removed.partition,
                                    view->op ? "" : concat(" AND input = ", input)),
                             "\"offset\""));
            if (view->waiting) TRY(view->waiting->forget_events(input, is_removed));
            view->changed = view->touched = true;
        }
    }
    return {};
}

}  // namespace weir::apply

// A migration of a table (migration.h): the part of Applier::Flows that makes its readers follow, within one entry.
//
// They are taken off their sources before the table changes, and opened with their new plans afterwards. A view loses
// all rows and is seeded again. Its sinks, and the readers that stay, are told of that as of any other change.
#include "apply/flows/flows.h"
#include "definitions/tables.h"
#include "planner/migration.h"
#include "sql/alter_columns.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

Result<std::vector<ObjectId>> Applier::Flows::plan_migration(const Stream& stream, const record::StreamPtr& def,
                                                             const std::vector<log::Restated>& restated) const {
    const View* const own = stream.flow;
    if (own == nullptr || !own->table || stream.def->is_derived || def->is_derived || !def->is_table())
        return make_error(Errc::conflict, def->name, " is not a table that takes rows");
    if (sql::has_new_primary_key(*stream.def, *def) && own->table->rows() > 0)
        return make_error(Errc::building, def->name, " has got new rows, so its key cannot change yet");
    std::vector<ObjectId> ids;
    for (const log::Restated& flow : TRY(migrated_flows(self_.present_, *stream.def, def, &restated)))
        ids.push_back(flow.flow);
    // How far a build is differs between replicas.
    for (const auto& [id, view] : self_.views_) {
        const std::vector<ObjectId> sources = view->source_ids();
        if (view->build && (std::ranges::find_first_of(sources, ids) != sources.end() ||
                            std::ranges::count(sources, def->id) + std::ranges::count(ids, id) > 0))
            return make_error(Errc::building, view->name, " is being built");
    }
    for (const ObjectId id : ids)
        for (const View* source : self_.views_.at(id)->followed)
            if (source->state.is_stopped())
                return make_error(Errc::conflict, source->name, " has ", source->state.text());
    return ids;
}

Status Applier::Flows::begin_migration(std::vector<ObjectId> flows) {
    migrated_ = std::move(flows);
    for (const ObjectId id : migrated_)
        unlink(*self_.views_.at(id));
    for (const ObjectId id : migrated_) {
        View& view = *self_.views_.at(id);
        if (!view.rows) continue;
        TRY(remove_all_rows(view));
        TRY(self_.write_dirty_rows(view));
    }
    return {};
}

// The flows have their new texts by now, so a failure cannot be the statement's answer.
Status Applier::Flows::finish_migration(const std::vector<ObjectId>& flows) {
    for (const ObjectId id : flows) {
        View& view = *self_.views_.at(id);
        Status done = view.rows ? rebuild_view(view) : join_again(view);
        if (done) continue;
        if (done.error().code == Errc::disk_full) return done;
        return make_error(Errc::io, "opening ", view.name, " after a migration: ", done.error().detail);
    }
    return {};
}

Status Applier::Flows::join_again(View& flow) {
    TRY(open_in_place(flow, TRY(plan_flow(TRY(stored_stream(flow.name, flow.statement)), find_by_name()))));
    flow.history.was_replaced = flow.changed = flow.touched = true;
    return {};
}

Status Applier::Flows::rebuild_view(View& view) {
    TRY(put_in_drafts(view));
    TRY(erase_follower(view));
    TRY(open_in_place(view, TRY(plan_again(view))));
    view.put_row.reset();
    view.delete_row.reset();
    view.wide_rows.reset(*self_.database_, view_table(view.id));
    view.changed = view.touched = true;
    self_.exec_later(concat("DROP TABLE ", store::quote_name(view_table(view.id)), "; ",
                            view_rows_ddl(view, TRY(sql::stored_view(view.statement)))));
    // Sinks and subscriptions notice new columns by the version.
    self_.exec_later(concat("UPDATE _objects SET version = version + 1 WHERE id = ", view.id.packed()));
    self_.tell_view(view);
    return seed(view);
}

}  // namespace weir::apply

// A wider type under flows (widening.h): the part of Applier::Flows that makes them follow, within one entry.
//
// More digits of a DECIMAL change only definitions. A flow that reads an INTEGER that becomes REAL writes its state to
// the drafts, has it converted there, and is opened again as after a restart. What it keeps of tables and views follows
// from their rows, so that part is erased and seeded again. More places of a DECIMAL take the same path, but need no
// conversion, because a held DECIMAL does not depend on its type's scale.
#include "apply/flows/flows.h"
#include "definitions/tables.h"
#include "stream/widened_state.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

Result<std::vector<WidenedFlow>> Applier::Flows::plan_widening(const Stream& stream, const record::StreamPtr& def,
                                                               const std::vector<log::Restated>& restated) const {
    Error came_between{Errc::conflict, "a flow was created or changed at the same time: send the statement again"};
    bool is_outdated = false;
    const auto text_of = [&](const ViewDefinition& flow, const sql::FindStream&) -> Result<std::string> {
        const auto found = std::ranges::find(restated, flow.id, &log::Restated::flow);
        if (found != restated.end()) return found->text;
        is_outdated = true;
        return came_between;
    };
    Result<std::vector<WidenedFlow>> planned = widened_flows(self_.present_, *stream.def, def, text_of);
    if (is_outdated) return came_between;
    if (!planned || planned.value().empty()) return planned;
    std::vector<ObjectId> changed{def->id};
    for (const WidenedFlow& widened : planned.value())
        changed.push_back(widened.flow->id);
    for (const auto& [id, view] : self_.views_) {
        const std::vector<ObjectId> sources = view->source_ids();
        if (view->build &&
            (std::ranges::find_first_of(sources, changed) != sources.end() || std::ranges::count(changed, id) > 0))
            return make_error(Errc::building, view->name, " is being built: send the statement again when it is live");
    }
    return planned;
}

// The flows write the rows that are due, while those still have the old types.
Status Applier::Flows::begin_widening(std::vector<WidenedFlow> flows) {
    widened_ = std::move(flows);
    for (const WidenedFlow& widened : widened_) {
        if (!widened.reads_new_values && !widened.copies_new_values) continue;
        View& view = *self_.views_.at(widened.flow->id);
        TRY(self_.write_dirty_rows(view));
        if (!self_.writes_rows()) continue;
        TRY(self_.spill_late());
        TRY(self_.write_view_rows(view));
    }
    for (const WidenedFlow& widened : widened_) {
        View& view = *self_.views_.at(widened.flow->id);
        for (View* source : view.followed)
            if (widened.copies_new_values) std::erase(source->readers, &view);
    }
    return {};
}

// Some flows may have their new form by now, so a failure cannot be the statement's answer.
Status Applier::Flows::finish_widening() {
    is_widening_ = true;
    for (WidenedFlow& widened : std::exchange(widened_, {})) {
        Status done = widen(widened);
        if (done) continue;
        if (done.error().code == Errc::disk_full) return done;
        return make_error(Errc::io, "widening the columns of ", widened.flow->name, ": ", done.error().detail);
    }
    is_widening_ = false;
    return {};
}

Status Applier::Flows::widen(WidenedFlow& widened) {
    View& view = *self_.views_.at(widened.flow->id);
    const record::StreamPtr before = view.as_table;
    if (widened.reads_new_values || widened.copies_new_values) TRY(open_again(view, widened));
    view.statement = widened.statement;
    view.changed = view.touched = true;
    if (view.output != nullptr) {
        TRY(self_.alter_stream(*view.output, {view.id, view.output->def->version + 1, view.name, view.statement}));
    } else {
        view.as_table = widened.as_source;
        retype_rows(view, *before);
        // Sinks and subscriptions notice new columns by the version.
        self_.write_later([id = view.id.packed(), text = view.statement](store::Database& database) {
            return database.run("UPDATE _objects SET statement = ?2, version = version + 1 WHERE id = ?1", id, text);
        });
        self_.tell_view(view);
    }
    return widened.copies_new_values ? seed(view) : Status();
}

Status Applier::Flows::put_in_drafts(View& view) {
    return stream::put_in_drafts(self_.drafts_, [&view](stream::StateChanges& changes) -> Status {
        // A table's own rows stay open, so they go on to the next checkpoint as they are.
        for (stream::Timeline* timeline : view.joined_views ? view.joined_views->timelines()
                                          : view.rows       ? view.timelines
                                                            : std::vector<stream::Timeline*>())
            TRY(timeline->collect_checkpoint(changes));
        return view.op ? view.op->collect_checkpoint(changes) : Status();
    });
}

Status Applier::Flows::open_in_place(View& view, FlowPlan plan) {
    unlink(view);
    view.followed.clear();
    view.timelines = view.table ? view.table->timelines() : std::vector<stream::Timeline*>();
    self_.checkpoints_.want();  // or each start would repeat the change
    TRY(open(view, std::move(plan)));
    return link(view);
}

Status Applier::Flows::open_again(View& view, WidenedFlow& widened) {
    TRY(put_in_drafts(view));
    if (widened.copies_new_values) TRY(erase_follower(view));
    if (view.op) {
        TRY(stream::widen_state({widened.before.joins.schema, widened.before.view.aggregation},
                                {widened.after.joins.schema, widened.after.view.aggregation}, self_.drafts_,
                                object_key('o', view.id)));
    }
    TRY(open_in_place(view, std::move(widened.after)));
    // `weir doctor` would compute other bytes from the events, and other sums of integers beyond 53 bits.
    view.history.was_replaced = view.history.was_replaced || (widened.reads_new_values && !view.rows);
    view.has_one_delay = view.has_one_delay && !widened.reads_new_values;
    return {};
}

// A column's affinity is part of what a value becomes, so the view's SQL table is made anew.
void Applier::Flows::retype_rows(View& view, const record::Stream& before) {
    const std::string table = store::quote_name(view_table(view.id));
    std::string values = "_k";
    bool has_reals = false;
    for (std::size_t c = 0; c < view.plan.columns.size(); ++c) {
        const bool becomes_real = before.schema.columns.at(c).type != view.as_table->schema.columns.at(c).type;
        values += becomes_real ? concat(", CAST(c", c, " AS REAL)") : concat(", c", c);
        has_reals = has_reals || becomes_real;
    }
    if (!has_reals) return;
    view.put_row.reset();
    view.delete_row.reset();
    view.wide_rows.reset(*self_.database_, view_table(view.id));
    const std::string copy = concat("CREATE TABLE _widened AS SELECT * FROM ", table, "; DROP TABLE ", table, "; ",
                                    rows_table_ddl(view.id, view.plan.columns, {}), " INSERT INTO ", table, " SELECT ",
                                    values, " FROM _widened; DROP TABLE _widened");
    self_.write_later([copy, name = view_table(view.id)](store::Database& database) -> Status {
        std::string others;  // its index and its triggers
        auto listed = TRY(
            database.prepare("SELECT sql FROM sqlite_master WHERE type <> 'table' AND sql IS NOT NULL AND tbl_name = " +
                             store::quote_text(name)));
        while (TRY(listed->step()))
            append_all(others, "; ", listed->column(0).text);
        listed.reset();
        return database.exec(copy + others);
    });
}

}  // namespace weir::apply

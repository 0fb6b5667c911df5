// For doctor: a row view, made again from the rows that its tables and views have, and from the events of its streams.
#include "apply/flows/replay.h"
#include "apply/flows/row_flow.h"
#include "apply/tables.h"

#include <algorithm>

namespace weir::apply {

Result<RecomputedView> recompute_rows(os::Disk& disk, store::Database& view_db, const RecomputeInput& input,
                                      const FlowPlan& plan, stream::StateDrafts& drafts) {
    RecomputedView found;
    Replay replay(disk, input, drafts);
    found.why_not = replay.missing(plan.inputs);
    if (!found.why_not.empty() || !plan.rows) return found;
    found.reads_rows = !plan.followed.empty();
    const auto note = [&found](const std::string& what) {
        if (found.differences++ < differences_told_max) found.told.push_back(what);
    };
    const std::string own = " FROM " + store::quote_name(view_table(input.view_id));
    const auto stored = TRY(view_db.prepare("SELECT *" + own + " WHERE _k = ?1"));
    const auto compare = [&](std::string_view key, const std::vector<store::Value>* row) -> Status {
        const std::string which = "row " + std::to_string(++found.rows);
        stored->bind(1, store::Value::of_blob(key));
        const bool is_there = TRY(stored->step());
        if (!is_there) note(which + " is missing");
        for (std::size_t c = 0; is_there && c < row->size(); ++c) {
            std::string has, wanted;
            append_row_value(has, stored->column(static_cast<int>(c) + 1));
            append_row_value(wanted, as_stored((*row)[c], plan.view.columns.at(c).type));
            if (has != wanted) note(which + " has another " + plan.view.columns[c].name + " than its sources produce");
        }
        stored->reset();
        return {};
    };
    const auto flow = TRY(RowFlow::open(*plan.rows, {"r", 16 * limits::mib}, drafts, compare));
    flow->hold();
    TRY(flow->start());
    for (const record::StreamPtr& source : plan.followed) {
        const auto rows = TRY(view_db.prepare("SELECT * FROM " + store::quote_name(view_table(source->id))));
        std::vector<store::Value> row(static_cast<std::size_t>(rows->columns() - 1));
        for (; TRY(rows->step()); ++found.events) {
            for (std::size_t c = 0; c < row.size(); ++c)
                row[c] = rows->column(static_cast<int>(c) + 1);
            TRY(flow->put(source->id, rows->column(0).text, &row));
        }
    }
    for (const record::StreamPtr& source : plan.inputs) {
        const log::JournalState& state = input.streams->at(source->id).journal;
        JournalWalk journal(stream_dir(input.shard_dir, source->id) + "/journal", LogIndex(0));
        const OnRows add = [&](const stream::PartitionRows& rows, auto) {
            found.events += rows.rows.size();
            return flow->add_events(source->id, rows);
        };
        for (LogIndex index; (index = TRY(journal.next_index(disk, state))) != no_more_records;)
            for (const log::JournalRecord& record : TRY(journal.take(disk, state, index)))
                TRY(replay.read(*source, record, false, add));
    }
    TRY(flow->drain());
    TRY(flow->release());
    const auto count = TRY(view_db.prepare("SELECT count(*)" + own));
    if (TRY(count->step()) && static_cast<std::uint64_t>(count->column(0).integer) > found.rows)
        note("it has " + std::to_string(count->column(0).integer) + " rows, and its sources produce " +
             std::to_string(found.rows));
    return found;
}

}  // namespace weir::apply

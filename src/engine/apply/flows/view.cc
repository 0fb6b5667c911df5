#include "apply/detail/state.h"
#include "apply/tables.h"

#include <algorithm>

namespace weir::apply {

std::string rows_table_ddl(ObjectId id, const std::vector<ViewColumn>& columns, const std::vector<std::size_t>& key) {
    const std::string table = view_table(id);
    std::string sql = "CREATE TABLE IF NOT EXISTS " + store::quote_name(table) + "(_k BLOB PRIMARY KEY NOT NULL";
    // "JSON" would give the column numeric affinity and turn '1' into 1.
    for (std::size_t i = 0; i < columns.size(); i++)
        sql += ", c" + std::to_string(i) + " " + (columns[i].type == "JSON" ? "TEXT" : columns[i].type);
    sql += ") WITHOUT ROWID;";
    if (key.empty()) return sql;
    sql += " CREATE INDEX IF NOT EXISTS " + store::quote_name(table + "_by_key") + " ON " + store::quote_name(table);
    for (const std::size_t& column : key)
        sql += (&column == key.data() ? "(c" : ", c") + std::to_string(column);
    return sql + ");";
}

std::vector<Applier::Stream*> Applier::View::sources() const {
    std::vector<Stream*> all = inputs;
    all.insert(all.end(), tables.begin(), tables.end());
    return all;
}

std::size_t Applier::View::partitions_read() const {
    std::size_t count = table ? output->partitions.size() : 0;
    for (const Stream* source : sources())
        count += source->partitions.size();
    return count;
}

std::size_t Applier::View::chain_length() const {
    std::size_t length = 0;
    for (std::set<const View*> level{this}; !level.empty(); length++) {
        std::set<const View*> feeders;
        for (const View* view : level)
            for (const Stream* source : view->sources())
                if (source->flow != nullptr && source->flow->deriver) feeders.insert(source->flow);
        level = std::move(feeders);
    }
    return length;
}

bool Applier::View::is_out_of_order() const {
    const View* flow = this;
    while (flow != nullptr && !flow->stream_join)
        flow = flow->inputs.empty() ? nullptr : flow->inputs[0]->flow;
    return flow != nullptr;
}

std::string Applier::View::dependencies_sql() const {
    const std::string own = std::to_string(id.packed());
    std::string sql = "INSERT OR REPLACE INTO _flows VALUES (" + own + ", '" + flow_kind_name(kind) + "', " +
                      (inputs.empty() ? "NULL" : std::to_string(stream.packed())) +
                      ", 0); DELETE FROM _sources WHERE flow = " + own;
    for (const Stream* source : sources())
        sql +=
            "; INSERT OR IGNORE INTO _sources VALUES (" + own + ", " + std::to_string(source->def->id.packed()) + ")";
    return sql;
}

void Applier::View::discard_dirty_rows() {
    if (op) op->discard_dirty_rows();
    if (table) table->discard_dirty_rows();
}

Status Applier::View::collect_checkpoint(stream::StateChanges& changes) {
    for (stream::Timeline* timeline : timelines)
        TRY(timeline->collect_checkpoint(changes));
    if (stream_join) TRY(stream_join->collect_checkpoint(changes));
    return op ? op->collect_checkpoint(changes) : Status();
}

void Applier::View::checkpoint_done() {
    for (stream::Timeline* timeline : timelines)
        timeline->checkpoint_done();
    if (stream_join) stream_join->checkpoint_done();
    if (op) op->checkpoint_done();
}

Status Applier::View::spill(stream::StateDrafts& drafts) {
    for (stream::Timeline* timeline : timelines)
        TRY(timeline->spill(drafts));
    if (stream_join) TRY(stream_join->spill(drafts));
    return op ? op->spill(drafts) : Status();
}

std::uint64_t Applier::View::dirty_bytes() const {
    std::uint64_t bytes = op ? op->dirty_bytes() : stream_join ? stream_join->dirty_bytes() : 0;
    for (const stream::Timeline* timeline : timelines)
        bytes += timeline->dirty_bytes();
    return bytes;
}

}  // namespace weir::apply

#include "apply/detail/state.h"
#include "definitions/tables.h"

namespace weir::apply {

std::vector<Applier::Stream*> Applier::View::sources() const {
    std::vector<Stream*> all = inputs;
    all.insert(all.end(), tables.begin(), tables.end());
    return all;
}

std::vector<ObjectId> Applier::View::source_ids() const {
    std::vector<ObjectId> ids;
    for (const Stream* source : sources())
        ids.push_back(source->def->id);
    for (const View* source : followed)
        ids.push_back(source->id);
    for (const Queried& source : queried)
        ids.push_back(source.id);
    return ids;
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
        for (const View* view : level) {
            for (const Stream* source : view->sources())
                if (source->flow != nullptr && source->flow->deriver) feeders.insert(source->flow);
            for (const View* source : view->followed)
                if (source->deriver || !source->table) feeders.insert(source);
            for (const Queried& source : view->queried)
                if (source.flow != nullptr && (source.flow->deriver || !source.flow->table))
                    feeders.insert(source.flow);
        }
        level = std::move(feeders);
    }
    return length;
}

bool Applier::View::depends_on(const View& other) const {
    for (std::set<const View*> level{this}; !level.empty();) {
        std::set<const View*> feeders;
        for (const View* view : level) {
            for (const Stream* source : view->sources())
                if (source->flow != nullptr) feeders.insert(source->flow);
            feeders.insert(view->followed.begin(), view->followed.end());
            for (const Queried& source : view->queried)
                if (source.flow != nullptr) feeders.insert(source.flow);
        }
        if (feeders.contains(&other)) return true;
        level = std::move(feeders);
    }
    return false;
}

bool Applier::View::is_out_of_order() const {
    for (std::set<const View*> level{this}; !level.empty();) {
        std::set<const View*> feeders;
        for (const View* view : level) {
            if (view->reorders) return true;
            for (const Stream* input : view->inputs)
                if (input->flow != nullptr) feeders.insert(input->flow);
        }
        level = std::move(feeders);
    }
    return false;
}

void Applier::View::tick(std::size_t input, const Arrivals& seen, std::int64_t append_ms) {
    const record::Schema& schema = inputs[input]->def->schema;
    if (op) tick_view(*op, plan.aggregation, seen, schema.idle_after_ms, append_ms);
    if (waiting) tick_input(*waiting, input, schema, seen, append_ms);
}

void Applier::View::flush(std::int64_t highest_ms) {
    if (op) flush_view(*op, plan.aggregation, highest_ms);
    if (!waiting) return;
    std::vector<record::StreamPtr> streams(inputs.size());
    std::ranges::transform(inputs, streams.begin(), &Stream::def);
    flush_inputs(*waiting, streams);
}

std::int64_t Applier::View::next_tick_ms(std::size_t input) const {
    const Stream& from = *inputs[input];
    if (op) return tick_due_ms(*op, plan.aggregation, arrivals(from), from.def->schema.idle_after_ms);
    return waiting ? input_tick_due_ms(waiting->watermarks(input), from.def->schema, arrivals(from)) : INT64_MAX;
}

std::string Applier::View::dependencies_sql() const {
    const std::string own = std::to_string(id.packed());
    std::string sql = concat("INSERT OR REPLACE INTO _flows VALUES (", own, ", '", flow_kind_name(kind), "', ",
                             inputs.empty() ? "NULL" : std::to_string(stream.packed()),
                             ", 0); DELETE FROM _sources WHERE flow = ", own);
    for (const ObjectId source : source_ids())
        sql += concat("; INSERT OR IGNORE INTO _sources VALUES (", own, ", ", source.packed(), ")");
    return sql;
}

void Applier::View::discard_dirty_rows() {
    if (op) op->discard_dirty_rows();
    if (table) table->discard_dirty_rows();
}

Status Applier::View::collect_checkpoint(stream::StateChanges& collected) {
    for (stream::Timeline* timeline : timelines)
        TRY(timeline->collect_checkpoint(collected));
    if (table && table->stored_rows() != nullptr) TRY(table->stored_rows()->collect_checkpoint(collected));
    return stateful() ? stateful()->collect_checkpoint(collected) : Status();
}

void Applier::View::checkpoint_done() {
    for (stream::Timeline* timeline : timelines)
        timeline->checkpoint_done();
    if (stateful()) stateful()->checkpoint_done();
}

Status Applier::View::spill(stream::StateDrafts& drafts) {
    for (stream::Timeline* timeline : timelines)
        TRY(timeline->spill(drafts));
    return stateful() ? stateful()->spill(drafts) : Status();
}

std::uint64_t Applier::View::dirty_bytes() const {
    std::uint64_t bytes = stateful() ? stateful()->dirty_bytes() : 0;
    if (table) bytes += table->dirty_bytes();
    for (const stream::Timeline* timeline : timelines)
        bytes += timeline->dirty_bytes();
    return bytes;
}

}  // namespace weir::apply

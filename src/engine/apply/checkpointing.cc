// The applier's side of a checkpoint: what it hands to run_checkpoint() (durable/checkpoint.h), and its result.
#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/disk_space.h"
#include "apply/erasing/purge.h"
#include "apply/erasing/upkeep.h"
#include "apply/flows/build.h"
#include "apply/ids/dedup_ids.h"
#include "base/check.h"

#include <functional>
#include <utility>

namespace weir::apply {

// Of the state of views, since the last checkpoint began.
std::uint64_t Applier::dirty_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [id, view] : views_)
        bytes += view->dirty_bytes();
    return bytes;
}

// It stays in memory, where it takes up to three times as much.
std::uint64_t Applier::dirty_bytes_max() {
    return options_.checkpoint_dirty_bytes * (free_memory_.is_tight() ? 1 : 2);
}

bool Applier::is_full() {
    if (!checkpoints_.is_running() && disk_space_->has_room()) return false;
    return checkpoints_.running_bytes() + dirty_bytes() >= dirty_bytes_max();
}

Status Applier::begin_checkpoint() {
    CHECK(recovered_);
    checkpoints_.begin(applied(), dirty_bytes(), clock_.monotonic_us());
    outputs_.checkpoint_began();
    // SQLite first: durable at this index, whatever its readers do.
    TRY(commit_rows(true));
    CHECK(database_->index() == applied());  // recovery relies on view.db not being behind the checkpoint
    CHECK(held_.empty());                    // all appends are written, so the job's syncs cover them

    disk_space_->on_state_taken(unwritten().state_bytes);
    disk_space_->on_checkpoint_began();

    CheckpointJob job;
    job.applied = position_.record(present_.format);
    ids_->begin_checkpoint(job);
    open_log_files_ = 0;
    for (auto& [id, stream] : streams_) {
        if (!stream->changed) continue;
        stream->changed = false;
        job.unsynced.add(stream->take_unsynced());
        StreamRuns runs = ids_->seal(*stream);
        runs.record = record_of(*stream);
        job.streams.push_back(std::move(runs));
    }
    if (!job.unsynced.folders.empty()) job.unsynced.folders.insert(options_.dir + "/streams");
    stream::StateChanges changes(&drafts_);
    for (auto& [id, view] : views_) {
        if (!view->changed) continue;
        view->changed = false;
        TRY(view->collect_checkpoint(changes));
        if (options_.measures_sizes) upkeep_->note_storing(id);
        TRY(changes.add({object_key('v', id), Flows::record_of(*view).encode()}));
    }
    TRY(names_.collect(changes));
    TRY(database_->undo().collect_checkpoint(changes));
    TRY(objects_.collect(changes));
    TRY(consumer_groups_.collect(changes));
    TRY(staging_.collect(changes));
    TRY(producers_.take_changes([&changes](std::string key, std::optional<std::string> value) {
        return changes.add({std::move(key), std::move(value)});
    }));
    for (auto& change : removed_)
        TRY(changes.add(std::move(change)));
    removed_.clear();
    job.changes = changes.take_rest();
    job.drafts = drafts_.seal();
    job.rewrites_state = purge_->take_state_turn();
    if (is_copy_due()) begin_copy(job);
    outputs_.run_checkpoint(std::move(job));
    return {};
}

// view.db is pinned here, where it stands at the checkpoint's index.
void Applier::begin_copy(CheckpointJob& job) {
    CopyOrder order = std::move(copy_orders_.front());
    copy_orders_.pop_front();
    auto write_rows = order.has_rows ? database_->pin_copy(order.dir + "/view.db") : std::function<Status()>();
    if (!write_rows) return order.done(write_rows.error());
    job.afterwards = [order, write_rows = std::move(write_rows).value(), dir = options_.dir,
                      point = CopyPoint{applied(), applied_term(), last_append_ms(), present_.format}] {
        const Status laid_out = lay_out_copy(order, dir, write_rows);
        order.done(laid_out ? Result<CopyPoint>(point) : laid_out.error());
    };
}

void Applier::checkpoint_done(CheckpointDone&& done) {
    checkpoints_.done(done.applied.index);
    drafts_.forget_sealed();
    disk_space_->on_checkpoint_done();
    counters_.checkpoints.fetch_add(1, std::memory_order_relaxed);
    counters_.checkpoint_index = checkpoints_.durable().value;
    counters_.checkpoint_us.fetch_add(static_cast<std::uint64_t>(clock_.monotonic_us() - checkpoints_.began_us()),
                                      std::memory_order_relaxed);
    for (auto& [id, view] : views_)
        view->checkpoint_done();
    ids_->checkpoint_done(done);
    flows_->drop_seeds();
    database_->undo().checkpoint_done();
    upkeep_->checkpoint_done();
    purge_->checkpoint_done(done.has_rewritten_state);
    outputs_.checkpointed(done.applied.index, done.applied.term);
    database_->copy_log();
    tell_owed_disk_space(unwritten());
    assert_indexes();
}

StreamRecord Applier::record_of(const Stream& stream) const {
    StreamRecord record;
    static_cast<StreamProgress&>(record) = static_cast<const StreamProgress&>(stream);
    record.version = stream.def->version;
    record.name = stream.def->name;
    record.statement = stream.def->statement;
    record.created_at_ms = stream.def->created_at_ms;
    for (const auto& partition : stream.partitions)
        record.partitions.push_back(partition->state());
    record.dead = stream.dead->state();
    record.journal = stream.journal->state();
    for (const auto& offsets : stream.known)
        record.ids_from.push_back(offsets.from);
    record.first_arrival_ms = stream.arrivals.first_ms;
    record.last_arrival_ms = stream.arrivals.last_ms;
    for (const auto& [bucket, ids] : stream.recent)
        record.waiting_ids.push_back({bucket, ids});
    return record;
}

}  // namespace weir::apply

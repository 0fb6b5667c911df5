// The applier's side of a checkpoint: what it hands to run_checkpoint() (checkpoint.cc), and what it takes back.
#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/flows/build.h"
#include "apply/purge.h"
#include "base/check.h"
#include "base/limits.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::uint64_t recent_id_bytes = 256;  // dedup memory an id costs until its checkpoint: tables, run, sorting
constexpr std::uint64_t recent_ids_min = 16 * limits::kib;

}  // namespace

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
    if (!checkpoint_running_ && had_disk_space_) return false;
    return (checkpoint_running_ ? checkpoint_bytes_ : 0) + dirty_bytes() >= dirty_bytes_max();
}

// More start a checkpoint.
std::uint64_t Applier::recent_ids_max() const {
    return std::max(recent_ids_min, options_.dedup_memory / recent_id_bytes);
}

// Which streams' new ids become runs at this checkpoint: where there are many and, of the others, the most where all of
// them together are too many to wait.
void Applier::choose_runs() {
    std::vector<std::pair<std::size_t, Stream*>> few;
    std::size_t waiting = 0;
    for (auto& [id, stream] : streams_) {
        const std::size_t count = stream->recent_count();
        stream->makes_runs = count >= options_.run_ids_min;
        if (count == 0 || stream->makes_runs) continue;
        few.emplace_back(count, stream.get());
        waiting += count;
    }
    const std::size_t waiting_max = recent_ids_max() / 4;
    if (waiting <= waiting_max) return;
    std::ranges::stable_sort(few, std::greater<>(), &std::pair<std::size_t, Stream*>::first);
    for (const auto& [count, stream] : few) {
        if (waiting <= waiting_max / 2) break;
        stream->makes_runs = stream->changed = true;
        waiting -= count;
    }
}

Status Applier::begin_checkpoint() {
    CHECK(!checkpoint_running_);
    checkpoint_wanted_ = changed_beside_log_ = false;
    log_bytes_ = 0;
    checkpoint_running_ = true;
    checkpointing_ = applied_;
    checkpoint_bytes_ = dirty_bytes();
    last_checkpoint_us_ = clock_.monotonic_us();
    outputs_.checkpoint_began();
    // SQLite first: durable at this index, whatever its readers do.
    TRY(commit_rows(true));

    CheckpointJob job;
    job.applied = {applied_,      applied_term_, last_append_ms_, store::Database::engine_version(),
                   after_gap_ms_, leaps_,        present_.format, history_};
    job.replaced_runs = std::exchange(replaced_runs_, {});
    job.run_bytes_max = dedup::run_memory(options_.dedup_memory).bytes_max;
    const std::size_t kept_bytes = kept_run_bytes();
    choose_runs();
    open_log_files_ = 0;
    for (auto& [id, stream] : streams_) {
        for (const auto& run : stream->runs)
            job.run_bytes_held += run->memory_bytes();
        if (!stream->changed) continue;
        stream->changed = false;
        job.unsynced.add(stream->take_unsynced());

        StreamRuns runs;
        runs.id = id;
        runs.dir = stream->dir + "/dedup";
        runs.runs = stream->runs;
        runs.kept_bytes = kept_bytes;
        if (stream->makes_runs) {
            stream->recent_before = stream->recent_count();
            recent_ids_ -= stream->recent_before;
            runs.fresh = stream->take_recent();
            if (options_.may_lead_later) stream->sealed = runs.fresh;
        }
        recent_ids_ -= stream->expired.entries.size();
        runs.expired = std::exchange(stream->expired, {});
        runs.retain_ms = stream->def->retain_ms;
        runs.record = record_of(*stream);
        stream->checkpoint_within_ms = stream->def->schema.dedup_within_ms;
        stream->checkpoint_key_version = stream->key_version;
        stream->checkpoint_ends.clear();
        for (const auto& partition : stream->partitions)
            stream->checkpoint_ends.push_back(partition->end_offset());
        job.streams.push_back(std::move(runs));
    }
    if (!job.unsynced.folders.empty()) job.unsynced.folders.insert(options_.dir + "/streams");
    stream::StateChanges changes(&drafts_);
    for (auto& [id, view] : views_) {
        if (!view->changed) continue;
        view->changed = false;
        TRY(view->collect_checkpoint(changes));
        TRY(changes.add({object_key('v', id), Flows::record_of(*view).encode()}));
    }
    for (const auto& id : catalog_changed_) {
        if (auto it = catalog_.find(id); it != catalog_.end())
            TRY(changes.add({object_key('c', id), it->second.encode()}));
    }
    catalog_changed_.clear();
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
                      point = CopyPoint{applied_, applied_term_, last_append_ms_, present_.format}] {
        const Status laid_out = lay_out_copy(order, dir, write_rows);
        order.done(laid_out ? Result<CopyPoint>(point) : laid_out.error());
    };
}

// What admission lets a stream's runs keep, as it reckons too.
std::size_t Applier::kept_run_bytes() const {
    std::vector<std::size_t> wants;
    for (const auto& [id, stream] : streams_) {
        if (stream->def->schema.dedup_key.empty()) continue;
        std::size_t bytes = 0;
        auto add = [&bytes](std::uint64_t ids) { bytes += dedup::fences_bytes(ids) + dedup::filter_bytes(ids); };
        for (const auto& run : stream->runs)
            add(run->state().count);
        for (const auto& [bucket, ids] : stream->recent)
            add(ids.size());
        wants.push_back(bytes);
    }
    return dedup::run_memory_level(dedup::run_memory(options_.dedup_memory).kept_bytes, std::move(wants));
}

void Applier::checkpoint_done(CheckpointDone&& done) {
    CHECK(checkpoint_running_);
    checkpoint_running_ = false;
    checkpointed_ = done.applied.index;
    drafts_.forget_sealed();
    counters_.checkpoints.fetch_add(1, std::memory_order_relaxed);
    counters_.checkpoint_index = checkpointed_.value;
    counters_.checkpoint_us.fetch_add(static_cast<std::uint64_t>(clock_.monotonic_us() - last_checkpoint_us_),
                                      std::memory_order_relaxed);
    for (auto& [id, view] : views_)
        view->checkpoint_done();
    unlink_later(done.replaced_runs);
    for (auto& result : done.streams) {
        const auto it = streams_.find(result.id);
        if (it == streams_.end()) continue;  // dropped meanwhile; its folder goes as a whole
        Stream& stream = *it->second;
        stream.next_run = std::max(stream.next_run, result.next_run);
        stream.sealed.clear();
        if (stream.checkpoint_key_version != stream.key_version) drop_outdated_runs(stream, result);
        stream.runs = std::move(result.runs);
        rebucket(stream.runs, stream.checkpoint_within_ms, stream.def->schema.dedup_within_ms);
        for (const auto& run : stream.runs)
            repair_wanted_ = repair_wanted_ || run->is_damaged();
        stream.past_runs = std::move(result.past_runs);
        for (const dedup::RunState& run : result.replaced_past_runs)
            unlink_past_run(stream, run.number);
        for (std::size_t p = 0; p < std::min(stream.known.size(), stream.checkpoint_ends.size()) && result.has_all_ids;
             p++)
            stream.known[p].to = std::max(stream.known[p].from, stream.checkpoint_ends[p]);
        if (result.lost_past_ms != INT64_MIN) forget_past_runs(stream, result.lost_past_ms);
        // What expired while the checkpoint ran.
        expire_ids(stream);
        drop_past_runs(stream);
        tell_known_ids(stream);
        outputs_.runs_adopted(facts_of(stream, false), result.has_all_ids ? done.applied.index : LogIndex(0));
    }
    adopt_repaired();
    flows_->drop_seeds();
    purge_->checkpoint_done(done.has_rewritten_state);
    outputs_.checkpointed(done.applied.index, done.applied.term);
    copy_log();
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

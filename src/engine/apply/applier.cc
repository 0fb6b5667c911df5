#include "apply/applier.h"

#include "apply/detail/state.h"
#include "apply/disk_space.h"
#include "apply/erasing/disk_cuts.h"
#include "apply/erasing/purge.h"
#include "apply/erasing/rewrites.h"
#include "apply/erasing/upkeep.h"
#include "apply/flows/build.h"
#include "apply/ids/dedup_ids.h"
#include "base/check.h"
#include "base/format_rules.h"
#include "base/limits.h"
#include "definitions/archive_objects.h"
#include "definitions/kept_offsets.h"
#include "definitions/sink_holds.h"
#include "definitions/tables.h"
#include "durable/field_sampler.h"
#include "log/segment_file.h"
#include "obs/log.h"
#include "os/heap.h"
#include "os/thread.h"
#include "planner/protection.h"
#include "record/batch.h"
#include "record/identity.h"
#include "sql/topic.h"
#include "store/flow_format.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::apply {
namespace {

constexpr std::int64_t rows_pause_us_max = 2'000'000;
constexpr std::int64_t deferred_rows_us = 2'000'000, quiet_rows_us = 6'000'000, quiet_checkpoint_factor = 6;
constexpr std::uint64_t deferred_bytes_max = 64 * limits::kib;
constexpr std::int64_t rewrite_look_us = 20'000;
constexpr std::uint64_t replay_entries_max = 200;
constexpr std::int64_t tick_every_ms = 100;  // a stream's ticks are this far apart, at least

}  // namespace

Applier::Applier(ApplyOptions options, os::Disk& disk, Clock& clock, stream::StateStore& state, Outputs outputs)
    : options_(std::move(options)),
      disk_(disk),
      clock_(clock),
      free_memory_(options_.memory_bytes, clock),
      state_(state),
      drafts_(state),
      outputs_(std::move(outputs)),
      database_(
          std::make_unique<ViewDatabase>(ViewDatabase::Options{options_.dir, options_.database, options_.disk_min_bytes,
                                                               options_.sqlite_log_bytes_max, outputs_.hold_readers},
                                         disk)),
      disk_space_(std::make_unique<DiskSpace>(
          disk, DiskSpace::Options{options_.dir, options_.disk_min_bytes, options_.disk_reserve_bytes})),
      fields_(std::make_unique<FieldSampler>()),
      flows_(std::make_unique<Flows>(*this)),
      rewrites_(std::make_unique<Rewrites>(*this)),
      purge_(std::make_unique<Purge>(*this)),
      upkeep_(std::make_unique<Upkeep>(*this)),
      ids_(std::make_unique<DedupIds>(*this)),
      disk_cuts_(std::make_unique<DiskCuts>(
          DiskCuts::Parts{options_, disk_, *disk_space_, clock_, position_, streams_, objects_, unlinks_, checkpoints_,
                          counters_, [this](std::string text) { exec_later(std::move(text)); }})),
      checkpoints_(options_.checkpoint_log_bytes) {
    view_cache_->bytes_max = options_.views_cache_bytes;
}

Applier::~Applier() = default;

Result<std::unique_ptr<Applier>> Applier::open(ApplyOptions options, os::Disk& disk, Clock& clock,
                                               stream::StateStore& state, Outputs outputs) {
    auto applier = std::unique_ptr<Applier>(new Applier(std::move(options), disk, clock, state, std::move(outputs)));
    TRY(applier->recover());
    return applier;
}

// A checkpoint rests on a row commit, and a row commit on applied entries.
void Applier::assert_indexes() const {
    CHECK(checkpoints_.durable() <= visible());
    CHECK(visible() <= applied());
    CHECK(unsettled_ || visible() == applied());  // otherwise no row commit would bring readers up to date
    CHECK(!checkpoints_.is_running() || checkpoints_.durable() <= checkpoints_.newest());
    CHECK(checkpoints_.newest() <= visible());
    CHECK(!recovered_ || database_->index() == visible());
}

bool Applier::ids_are_damaged() const {
    return ids_->is_repairing();
}

bool Applier::frees_rows() const {
    return upkeep_->is_freeing();
}

void Applier::want_repair() {
    ids_->want_repair();
}

void Applier::run_repaired(RepairDone&& done) {
    ids_->job_done(std::move(done));
}

bool Applier::mend_run(ObjectId stream, std::uint64_t number) {
    return ids_->mend_run(stream, number);
}

void Applier::touch(Stream& stream) {
    stream.changed = true;
    if (stream.touched) return;
    stream.touched = true;
    touched_.push_back(&stream);
}

Status Applier::apply(log::Committed&& committed) {
    if (committed.index <= applied()) {
        // Already in the checkpoint. Nobody waits for it: the waiters were those of the process before.
        CHECK(committed.done.empty());
        return {};
    }
    CHECK(committed.index.value == applied().value + 1);
    assert_indexes();
    counters_.entries.fetch_add(1, std::memory_order_relaxed);
    flows_->note_entry();
    const std::uint64_t entry_bytes = committed.buffer ? committed.buffer->plain_bytes() : committed.place.length;
    unwritten_bytes_ += entry_bytes;
    flows_->begin_growth(entry_bytes);
    const store::FlowFormatScope limits_of(present_.format);
    const bool is_new_term = committed.term != applied_term();
    std::shared_ptr<std::string> bytes;  // of a command that is not in memory
    if (committed.is_command && !committed.buffer) {
        counters_.from_wal.fetch_add(1, std::memory_order_relaxed);
        bytes = std::make_shared<std::string>(TRY(log::read_entry(disk_, options_.wal_dir, committed.place)));
        bytes->reserve(bytes->size() + record::JsonDecoder::padding_bytes);
    }
    log::Entry entry;
    if (committed.is_command) entry = TRY(bytes ? log::decode_entry(*bytes) : log::decode_entry(*committed.buffer));
    position_.advance(committed.index, committed.term);
    if (committed.is_command) {
        TRY(apply_entry(entry, committed.buffer.get(), committed.done));
        held_bytes_ += bytes ? bytes->size() : committed.buffer->bytes + committed.buffer->carried_bytes;
        checkpoints_.add_log_bytes(bytes ? bytes->size() : committed.buffer->bytes);
        held_.push_back(bytes ? std::shared_ptr<const void>(std::move(bytes)) : std::move(committed.buffer));
    }
    TRY(flows_->end_skips());
    if (present_.format >= since::log_history) position_.add_to_history(committed.is_command);
    if (is_new_term && recovered_ && outputs_.term_began) {  // in line with the answers to statements
        const log::ControlDone tell = [this, term = applied_term()](LogIndex, const Status&) {
            outputs_.term_began(term);
        };
        answers_.push_back({applied(), {{tell, Status()}}});
    }
    unsettled_ = true;
    if (applied() == database_->index_at_start()) {
        // SQLite holds everything up to here already.
        for (auto& [id, view] : views_)
            view->discard_dirty_rows();
        disk_space_->on_rows_written(unwritten().state_bytes);
    }
    return held_bytes_ >= flush_bytes ? flush_logs() : Status();
}

// What is changed here goes with the entry. That is in the log already: a start applies it before anybody reads.
Status Applier::look_ahead(const log::Committed& entry) {
    if (!flows_->has_builds() || entry.done.empty()) return {};  // nobody asked for anything in it
    std::string bytes;
    if (!entry.buffer) bytes = TRY(log::read_entry(disk_, options_.wal_dir, entry.place));
    const auto decoded = TRY(entry.buffer ? log::decode_entry(*entry.buffer) : log::decode_entry(bytes));
    const auto is_dropped = [this, &decoded](const View& view) {
        return std::ranges::any_of(decoded.sections, [this, &view](const log::Section& section) {
            if (const auto* gone = std::get_if<log::DropView>(&section))
                return gone->id == view.id && check_may_drop(present_, view.id, false) && check_unread(view);
            const auto* gone_stream = std::get_if<log::DropStream>(&section);
            return gone_stream != nullptr && gone_stream->with_views && gone_stream->id == view.stream &&
                   check_may_drop(present_, view.stream, true);
        });
    };
    for (auto& [id, view] : views_) {
        // Whether a replacement has stopped decides what "view live" does, so only the log may stop one.
        // Nor may anything else stop a derived stream: other flows would read what each replica had got to.
        if (!view->build || view->stopped() || view->replaces != nullptr || view->output != nullptr ||
            !is_dropped(*view))
            continue;
        set_stopped(*view, "it is being dropped");
        unsettled_ = true;
    }
    return {};
}

// Nothing is begun that may find no room half way: rows and checkpoints wait for it, as the doors do.
bool Applier::has_disk_space() {
    return disk_space_->look(unwritten());
}

Unwritten Applier::unwritten() const {
    Unwritten all{.growth_bytes = database_->connection().growth_bytes(), .log_bytes = database_->log_bytes()};
    for (const auto& [id, view] : views_) {
        const std::uint64_t table_bytes = view->table ? view->table->dirty_bytes() : 0;
        all.table_bytes += table_bytes;
        all.state_bytes += view->dirty_bytes() - table_bytes;
        if (view->touched && !view->build) all.fed_bytes += unwritten_bytes_;
    }
    return all;
}

void Applier::tell_owed_disk_space(const Unwritten& now) {
    const std::uint64_t owed = disk_space_->owed_bytes(now);
    counters_.owed_disk_bytes = owed;
    counters_.reclaimable_disk_bytes = owed - now.growth_bytes + now.log_bytes;
}

void Applier::reclaim_disk_space() {
    disk_space_->want_reclaim();
}

void Applier::make_room(LogIndex index) {
    disk_space_->make_room(index);
}

std::uint64_t Applier::disk_space_wanted() const {
    return disk_space_->wanted_bytes();
}

bool Applier::must_wait() {
    if (disk_space_->gets_room_after(applied()) || flows_->skips()) return false;
    return is_full() || (flows_->has_builds() && recovered_ &&
                         (flows_->is_build_behind() || (!disk_space_->has_room() && !paused_)));
}

Status Applier::apply_batch(const log::BatchSection& section, const log::EntryBuffer::Part* part,
                            std::int64_t append_ms) {
    Stream& stream = *streams_.at(section.stream);
    if (section.partition >= static_cast<PartitionNo>(stream.partitions.size())) {
        return make_error(Errc::corrupt, "entry ", applied().value, " has a batch for partition ", section.partition,
                          " of ", stream.def->name, ", which has fewer partitions");
    }
    auto& log = stream.partition(section.partition);
    if (section.count == 0) {
        if (!stream.has_expired_events()) stream.removed_time_ms = nothing_removed_ms;
        log.begin_at(section.base_offset);
        touch(stream);
        stream.touched_partitions.insert(section.partition);
        return {};
    }
    CHECK(section.base_offset == log.end_offset());
    const auto records = static_cast<std::uint32_t>(std::int32_t{TRY(record::read_batch(section.batch)).header.count});
    TRY(prefixed(
        log.append(section.batch, section.base_offset, static_cast<std::int32_t>(section.count), section.min_time_ms,
                   section.max_time_ms, append_ms, static_cast<std::int32_t>(section.count - records)),
        "appending to ", stream.def->name, ": "));
    // A replay decompresses the batch, so its full size counts.
    checkpoints_.add_log_bytes(static_cast<std::uint64_t>(record::saved_bytes_of(section.batch)));
    touch(stream);
    stream.touched_partitions.insert(section.partition);
    counters_.records.fetch_add(records, std::memory_order_relaxed);
    if (recovered_ && !section.stream.is_null()) {
        auto& outcome = section.partition == dead_letter_partition ? counters_.dead_lettered : counters_.stored;
        outcome.fetch_add(records, std::memory_order_relaxed);
    }
    if (section.partition == dead_letter_partition) {
        stream.counters.dead_lettered += section.count;
        return {};
    }
    stream.counters.stored += records;
    stream.arrivals.on_records(section.partition, append_ms);
    if (writes_rows() && !section.stream.is_null()) fields_->sample(*stream.def, section, append_ms);
    ids_->add(stream, section, append_ms);
    flows_->add_batch(stream, section, part);
    return {};
}

// Checkpoints keep what has changed of views small, where they come in time: not within an entry, which may change any
// number of groups, and not while a start applies the log. Then rows go to SQLite's open transaction and state to
// drafts.
Status Applier::spill_views() {
    fed_bytes_ = 0;
    // What is written here needs no sync, so that it can be less at once.
    std::uint64_t most = free_memory_.is_tight() ? options_.checkpoint_dirty_bytes / 2 : dirty_bytes_max();
    // The room that is kept for unwritten state is a worst case, so a short disk takes it in small parts.
    if (disk_space_->is_short()) most = std::min<std::uint64_t>(most, fed_bytes_max);
    if (dirty_bytes() < most || !has_disk_space()) return {};
    counters_.spills.fetch_add(1, std::memory_order_relaxed);
    checkpoints_.want();
    disk_space_->on_state_taken(unwritten().state_bytes);
    if (writes_rows()) TRY(database_->begin());
    for (auto& [id, view] : views_) {
        if (!view->stateful() && view->timelines.empty()) continue;
        if (writes_rows()) {
            if (view->touched) TRY(write_view_rows(*view));
        } else if (!view->readers.empty()) {
            // Otherwise a replay would run its readers in an entry that did not, and move their clocks.
            if ((view->op && view->op->has_dirty_rows()) || (view->table && view->table->has_dirty_rows()))
                TRY(write_dirty_rows(*view));
        } else if (!view->build || view->table) {
            view->discard_dirty_rows();
        }
        if (view->table) TRY(view->table->flush());
        auto spilled = view->spill(drafts_);
        // What cannot be written stays in memory; LMDB calls a full disk by other names, too.
        if (!spilled && spilled.error().code == Errc::corrupt) return spilled;
    }
    if (free_memory_.is_tight()) os::return_freed_memory();  // a group is small blocks
    return {};
}

void Applier::stop_view(View& view, const std::string& why) {
    obs::log(obs::Level::error, "view_stopped", {{"view", view.name}, {"why", why}});
    set_stopped(view, why);
}

void Applier::set_stopped(View& view, const std::string& why) {
    view.state = FlowState::stopped(why);
    if (present_.format >= since::stop_times) {
        // How far the log is when a build stops differs between replicas.
        view.state.stopped_ms = view.build ? view.created_at_ms : last_append_ms();
        // A view of tables or views has no Build: it reads all their rows in the entry that creates it.
        view.state.has_no_rows = view.kind == FlowKind::view && (view.build || view.history.created == applied());
    }
    view.state_changed = view.changed = view.touched = true;
    tell_view(view);
    for (const View* reader : view.readers)
        flows_->make_due(*reader);
    if (auto it = streams_.find(view.stream); it != streams_.end()) touch(*it->second);
}

void Applier::apply_tick(Stream& stream, std::int64_t append_ms) {
    stream.last_tick_ms = append_ms;
    stream.told_due_ms = INT64_MIN;  // the next one is told in any case
    for (auto* view : stream.views) {
        if (view->build || view->stopped()) continue;
        for (std::size_t input = 0; input < view->inputs.size(); input++)
            if (view->inputs[input] == &stream) view->tick(input, view->arrivals(stream), append_ms);
        flows_->make_due(*view);
    }
    flows_->tick_clocks(stream);
    touch(stream);
}

// Partitions have been silent for less long than append times say.
void Applier::pass_leap(std::int64_t append_ms) {
    const auto leaps = log::followed(position_.leaps(), append_ms);
    for (auto& [id, stream] : streams_) {
        stream->arrivals.leaps = leaps;
        stream->told_due_ms = INT64_MIN;
        for (auto* view : stream->views)
            view->touched = true;
        touch(*stream);
    }
}

Status Applier::apply_flush(View& view) {
    const bool reads_clock = view.rows && view.rows->reads_clock();
    if (!view.stateful() && !reads_clock)
        return make_error(Errc::conflict, view.name, " has no windows, so there is nothing to FLUSH");
    if (view.build) return make_error(Errc::building, "view ", view.name, " is being built; FLUSH it when it is live");
    if (view.stopped()) return make_error(Errc::conflict, "view ", view.name, " has stopped: ", view.state.text());
    Stream& stream = *streams_.at(view.stream);
    std::int64_t highest_ms = INT64_MIN;
    for (const auto& partition : stream.partitions) {
        for (const log::SegmentState& segment : partition->state().stated_segments())
            highest_ms = std::max(highest_ms, segment.max_time_ms);
    }
    view.flush(stream.def->schema.trusts_clocks ? highest_ms : INT64_MIN);  // a segment's time can be in the future
    flows_->make_due(view);
    touch(stream);
    return {};
}

// What the leader should propose for the stream, where that has changed.
void Applier::tell_needs(Stream& stream) {
    if (!recovered_ || !outputs_.stream_needs) return;
    std::int64_t due_ms = flows_->rows_tick_due_ms(stream);
    const bool keep = Flows::build_that_needs(stream) != nullptr;
    for (const auto* view : stream.views) {
        if (view->build || view->stopped()) continue;
        for (std::size_t input = 0; input < view->inputs.size(); input++)
            if (view->inputs[input] == &stream) due_ms = std::min(due_ms, view->next_tick_ms(input));
    }
    if (due_ms != INT64_MAX && stream.last_tick_ms != INT64_MIN)
        due_ms = std::max(due_ms, stream.last_tick_ms + tick_every_ms);
    if (due_ms == stream.told_due_ms && keep == stream.told_keep) return;
    stream.told_due_ms = due_ms;
    stream.told_keep = keep;
    outputs_.stream_needs(stream.def->id, due_ms, keep);
}

Status Applier::apply_retain(const log::Retain& proposed) {
    const log::Retain retain = disk_cuts_->within_min(proposed);
    const auto it = streams_.find(retain.stream);
    if (it == streams_.end()) return {};
    Stream& stream = *it->second;
    if (retain.version < stream.def->version) return {};
    TRY(flush_logs());
    std::vector<std::int64_t> kept_from = kept_offsets(objects_.all(), stream.def->name, stream.partitions.size());
    const std::int64_t needed_from = TRY(Flows::first_needed_offset(stream));
    kept_from.at(0) = std::min(kept_from.at(0), needed_from);
    if (std::exchange(stream.expired_version, retain.version) != retain.version) stream.expired_below.clear();
    auto cut = [&](log::PartitionLog& log, PartitionNo p) {
        const auto at = static_cast<std::size_t>(p);
        const std::int64_t offset_max = p == dead_letter_partition ? INT64_MAX : kept_from[at];
        const bool is_held = p != dead_letter_partition && at < retain.kept_from.size();
        const std::int64_t unwritten = is_held ? retain.kept_from[at] : INT64_MAX;
        std::int64_t expired = std::min(log.offset_before(retain.appended_before_ms), offset_max);
        std::int64_t offset = std::min(expired, unwritten);
        const bool is_of_letters = p == dead_letter_partition;
        if (retain.bytes_kept >= 0 && (!is_of_letters || format() >= since::max_cuts_dead_letters)) {
            // Each partition keeps its share; whole segments only. The last one stays unless the disk is full. Dead
            // letters have a MAX of their own, so that they never take the place of events.
            const auto share =
                static_cast<std::uint64_t>(retain.bytes_kept) / (is_of_letters ? 1 : stream.partitions.size());
            const std::vector<log::SegmentState> segments = log.state().stated_segments();
            std::uint64_t bytes = log::plain_bytes_of(segments);
            const std::size_t kept = retain.cuts_last_segment ? 0 : 1;
            for (std::size_t i = 0; i + kept < segments.size() && bytes > share; i++) {
                bytes -= std::min(bytes, segments[i].log_bytes);
                const std::int64_t end = i + 1 < segments.size() ? segments[i + 1].base_offset : log.end_offset();
                if (end > offset_max) break;
                expired = std::max(expired, end);
                if (end <= offset || end > unwritten) continue;  // RETAIN takes it anyway, or a sink needs it
                offset = end;
                if (!is_of_letters) stream.cut_by_max_ms = std::max(stream.cut_by_max_ms, segments[i].last_append_ms);
            }
        }
        if (is_held) stream.expired_below[p] = std::max(stream.expired_below[p], expired);
        if (offset <= log.start_offset()) return;
        if (retain.is_for_disk)
            disk_cuts_->note_cut(stream, p, offset);
        else if (retain.bytes_kept < 0)
            disk_cuts_->note_expiry(stream, p, offset);
        for (const log::SegmentState& segment : log.state().segments)
            if (segment.base_offset < offset) purge_->note_expired(segment.last_append_ms);
        if (p != dead_letter_partition && format() >= since::removal_times) stream.note_removal(log, offset);
        unlink_later(log.advance_start(offset), false);
        stream.touched_partitions.insert(p);
        drop_late_rows(stream, p, log.start_offset());
    };
    // A view that is being built reads on from where it is: the log waits for the entry "view live". Which views those
    // are the log says, so every replica keeps the same.
    if (Flows::build_that_needs(stream) == nullptr) {
        for (std::size_t p = 0; p < stream.partitions.size(); p++)
            cut(*stream.partitions[p], static_cast<PartitionNo>(p));
        cut(*stream.dead, dead_letter_partition);
        // With RETAIN FOREVER, no age ever ends the records of what MAX has removed.
        const bool goes_by_max =
            stream.def->retain_ms == record::retain_forever_ms && stream.cut_by_max_ms != INT64_MIN;
        unlink_later(stream.trim_journal(goes_by_max ? stream.cut_by_max_ms : retain.appended_before_ms, format()),
                     false);
    }
    note_spared_bytes(stream, retain);
    if (retain.dedup_bucket != INT64_MIN) {
        stream.expired_bucket = std::max(stream.expired_bucket, retain.dedup_bucket);
        ids_->expire(stream);
    }
    ids_->drop_past_runs(stream);
    touch(stream);
    return {};
}

// Publishes the size of the segments that have expired, and that stay only because a lossless sink needs them.
void Applier::note_spared_bytes(const Stream& stream, const log::Retain& retain) {
    std::uint64_t bytes = 0;
    // The entry's offsets may be those of other sinks, which never make a stream refuse events.
    const StreamHolds holds = retain.kept_from.empty() ? StreamHolds() : stream_holds(objects_.all());
    const auto hold = holds.find(retain.stream);
    for (const auto& [partition, expired] : stream.expired_below) {
        const auto p = static_cast<std::size_t>(partition);
        if (hold == holds.end() || p >= retain.kept_from.size()) break;
        const std::vector<log::SegmentState> segments = stream.partitions[p]->state().stated_segments();
        for (std::size_t i = 0; i < segments.size(); i++) {
            const std::int64_t end =
                i + 1 < segments.size() ? segments[i + 1].base_offset : stream.partitions[p]->end_offset();
            if (needs_offsets_below(hold->second.offsets, partition, end) && end <= expired)
                bytes += segments[i].log_bytes;
        }
    }
    if (bytes == spared_bytes(retain.stream)) return;
    auto all = std::make_shared<SparedBytes>(*spared_bytes_.get());
    (*all)[retain.stream] = bytes;
    std::erase_if(*all, [this](const auto& one) { return one.second == 0 || !streams_.contains(one.first); });
    spared_bytes_.set(std::move(all));
}

std::uint64_t Applier::spared_bytes(ObjectId stream) const {
    const auto all = spared_bytes_.get();
    const auto found = all->find(stream);
    return found == all->end() ? 0 : found->second;
}

// Late rows go with their events, and marks of resending with their dead letters.
void Applier::drop_late_rows(const Stream& stream, PartitionNo partition, std::int64_t start_offset) {
    if (partition == dead_letter_partition)
        return exec_later(
            concat("DELETE FROM _resent WHERE stream = ", stream.def->id.packed(), " AND id < ", start_offset));
    for (const auto* view : stream.views) {
        // A join's rows say which of its streams they are of.
        const bool is_of_one = view->inputs[0] != view->inputs.back();
        const std::int64_t input = view->inputs[0] == &stream ? 0 : 1;
        std::erase_if(late_, [&](const auto& row) {
            return row.view == view && row.partition == partition && row.offset < start_offset &&
                   (!is_of_one || row.window_start_ms == input);
        });
        if (!view->stateful()) continue;
        const std::string removal =
            concat("DELETE FROM ", store::quote_name(late_table(view->id)), " WHERE partition = ", partition,
                   " AND \"offset\" < ", start_offset, is_of_one ? concat(" AND input = ", input) : "");
        write_later([this, removal](store::Database& database) -> Status {
            TRY(database.exec(removal));
            const auto count = TRY(database.prepare("SELECT changes()"));
            if (TRY(count->step()) && count->column(0).integer > 0)
                purge_->note_removed_rows();  // they had events' bytes
            return {};
        });
    }
}

// Segments end often enough that RETAIN and MAX find whole ones to cut. From the definition alone: replicas must agree.
log::PartitionOptions Applier::partition_options(const record::Stream& stream) const {
    auto options = options_.partition;
    options.segment_ms = std::clamp<std::int64_t>(stream.retain_ms / 16, 1000, 86'400'000);
    if (stream.retain_bytes >= 0) {
        const auto share =
            static_cast<std::uint64_t>(stream.retain_bytes) / static_cast<std::uint64_t>(stream.schema.partitions);
        options.segment_bytes = std::min(options.segment_bytes, std::max<std::uint64_t>(share / 8, 64 * limits::kib));
    }
    if (stream.retain_min_ms >= 0)
        options.small_segment_bytes = std::max<std::uint64_t>(
            4 * limits::mib / static_cast<std::uint64_t>(stream.schema.partitions), 64 * limits::kib);
    return options;
}

log::JournalOptions Applier::journal_options(const record::Stream& stream) const {
    return {.file_ms = partition_options(stream).segment_ms};
}

void Applier::unlink_later(std::vector<std::string> paths, bool tree) {
    const std::int64_t due_us = clock_.monotonic_us() + options_.unlink_after_us;
    if (!tree) disk_cuts_->note_removed(paths);
    for (auto& path : paths)
        unlinks_.add({due_us, applied(), std::move(path), tree});
}

void Applier::unlink_later(const std::vector<dedup::RunPtr>& runs) {
    const std::int64_t due_us = clock_.monotonic_us() + options_.unlink_after_us;
    for (const auto& run : runs)
        unlinks_.add({due_us, applied(), run->path(), false, run->use()});
}

Status Applier::flush_logs() {
    const auto flush = [this](auto& log) -> Status {
        const std::size_t open_before = log.unsynced_files();
        TRY(log.flush());
        open_log_files_ += log.unsynced_files() - open_before;
        return open_log_files_ >= options_.log_files_max ? sync_logs() : Status();
    };
    for (auto* stream : touched_) {
        for (auto& partition : stream->partitions) {
            TRY(flush(*partition));
            os::let_others_run();
        }
        TRY(flush(*stream->dead));
        TRY(flush(*stream->journal));
    }
    held_.clear();
    held_bytes_ = 0;
    return {};
}

// Thousands of partitions were written to since the last checkpoint: what it would have to sync is synced here, for a
// file must stay open until then.
Status Applier::sync_logs() {
    counters_.log_syncs.fetch_add(1, std::memory_order_relaxed);
    log::Unsynced all;
    for (auto& [id, stream] : streams_)
        if (stream->changed) all.add(stream->take_unsynced());
    if (!all.folders.empty()) all.folders.insert(options_.dir + "/streams");
    open_log_files_ = 0;
    return all.sync(disk_);
}

Result<std::int64_t> Applier::settle(bool force) {
    assert_indexes();
    const store::FlowFormatScope limits_of(present_.format);
    const std::int64_t now_us = clock_.monotonic_us();
    const bool has_room = has_disk_space();
    // On a full disk, old files are removed at once, even if a query may still want them.
    unlinks_.run_due(disk_, has_room ? now_us : INT64_MAX, checkpoints_.durable());
    if (flows_->skips()) unsettled_ = true;
    TRY(flows_->end_skips());  // of a build, which waits between entries
    // No reader may see the rows of a skipped flow without the entry that stops it, which is in the queue already.
    if (flows_->skips()) return 0;
    const bool makes_room =
        disk_space_->gets_room_after(checkpoints_.durable()) && !disk_space_->gets_room_after(applied());
    const bool room = has_room || makes_room;
    if (makes_room) checkpoints_.want();
    // Rows need less room than a checkpoint. After their commit, SQLite's log can be emptied and recovery can end.
    // No DROP can come before that, so a replay leaves no room for one.
    const bool rows_fit = recovered_ ? disk_space_->has_room_for_rows()
                                     : applied() >= options_.readable_from && disk_space_->rows_barely_fit(unwritten());
    if (!room && unsettled_ && rows_fit) TRY(commit_rows(false));
    // After a clean stop the tables hold everything, and reads begin on a full disk too.
    const bool writes_nothing = !recovered_ && !unsettled_ && !database_->has_waiting_writes();
    if (!room) {
        database_->hold_readers(false);  // nothing makes SQLite's log longer
        // An empty log gives back more room than the copy takes.
        if (recovered_ && database_->may_copy_log()) (void)TRY(database_->truncate_log());
        if (recovered_ && !paused_) TRY(upkeep_->step(false));
        if (recovered_) TRY(purge_->step(now_us, false));
        if (!writes_nothing) return 100'000;
    }
    database_->resume_log_copy();
    TRY(database_->let_readers_in());  // before rows are added: readers wait for each other, not for these
    if (!recovered_ && applied() >= options_.readable_from) {
        TRY(commit_rows(false));
        rewrites_->recover();
        if (is_held(objects_.all()) && room) rewrites_->finish_removals();
        if (unsettled_ && room) TRY(commit_rows(false));
        begin_reads(now_us);
    }
    if (recovered_ && leader_waits_ && applied() >= *leader_waits_) {
        // The commit publishes the definitions, so that the new leader's first cut knows all lossless sinks.
        if (definitions_changed_ && unsettled_ && room) TRY(commit_rows(false));
        answer_leader();
    }
    if (!room) return 100'000;
    if (recovered_) rewrites_->settle();
    const auto is_sampled_again = [this](ObjectId id) {
        const Stream& stream = *streams_.at(id);
        return fields_->sample_stored(*stream.def, disk_, options_.dir, stream.partitions);
    };
    if (recovered_ && !paused_ && std::erase_if(fields_->emptied(), is_sampled_again) > 0) unsettled_ = true;
    const std::int64_t build_due_us =
        recovered_ && flows_->has_builds() && has_room ? TRY(flows_->run_builds()) : INT64_MAX;
    const bool is_migrating = recovered_ && has_room && !paused_ && TRY(flows_->migrate_slice());
    if (recovered_ && has_room && !paused_) TRY(upkeep_->step(true));
    const std::int64_t rows_every_us = !defers_rows() ? options_.rows_every_us
                                       : is_quiet()   ? quiet_rows_us
                                                      : deferred_rows_us;
    const std::int64_t checkpoint_every_us = options_.checkpoint_every_us * (is_quiet() ? quiet_checkpoint_factor : 1);
    const bool reclaims = recovered_ && disk_space_->take_reclaim_turn(now_us);
    if (unsettled_ && (force || reclaims || !answers_.empty() || late_bytes_ >= late_bytes_max ||
                       now_us - last_rows_us_ >= rows_every_us)) {
        const std::int64_t before_us = clock_.monotonic_us();
        TRY(commit_rows(false));
        // A slow disk gets fewer, larger commits: at most a third of the time goes to them. A machine that stood still
        // during one was not slow.
        const std::int64_t took_us = clock_.monotonic_us() - before_us;
        last_rows_us_ =
            before_us + took_us + std::clamp<std::int64_t>(took_us * 2 - options_.rows_every_us, 0, rows_pause_us_max);
    }
    if (reclaims && database_->may_copy_log()) (void)TRY(database_->truncate_log());
    database_->resume_log_copy();  // under load, a table may keep a transaction open at all other times
    if (recovered_ && has_room && !paused_ && options_.measures_sizes) TRY(upkeep_->measure());
    TRY(ids_->begin_job());
    const bool is_purging = recovered_ && TRY(purge_->step(now_us, has_room));
    if (recovered_ && !checkpoints_.is_running() && !flows_->skips() && (!checkpoint_is_current() || is_copy_due())) {
        if (checkpoints_.is_due(now_us, checkpoint_every_us) || reclaims || is_copy_due() || ids_->need_checkpoint() ||
            database_->undo().needs_checkpoint() || dirty_bytes() >= options_.checkpoint_dirty_bytes) {
            TRY(begin_checkpoint());
        }
    }
    TRY(database_->let_readers_in());
    if (reclaims) tell_owed_disk_space(unwritten());
    if (database_->holds_readers()) return 5'000;
    if (!has_room) return 100'000;
    if (is_migrating || flows_->skips()) return 0;
    if (build_due_us != INT64_MAX) return std::max<std::int64_t>(0, build_due_us - clock_.monotonic_us());
    if (const auto due_us = upkeep_->due_in_us(); due_us && !paused_) return std::min(*due_us, rewrite_look_us);
    if (unsettled_) return std::max<std::int64_t>(1000, last_rows_us_ + rows_every_us - now_us);
    if (rewrites_->is_busy() || is_purging) return rewrite_look_us;
    if (!checkpoint_is_current())
        return std::clamp<std::int64_t>(checkpoints_.began_us() + checkpoint_every_us - now_us, 1000, 1'000'000);
    return 1'000'000;
}

// Whether so few events arrive that checkpoints can be rarer. A checkpoint writes dozens of pages however little has
// changed, and a few events are quick to replay.
bool Applier::is_quiet() const {
    return options_.slows_when_quiet && checkpoints_.is_quiet() && removed_.empty() && unlinks_.empty();
}

void Applier::pause() {
    paused_ = true;
    flows_->pause_builds();
}

bool Applier::rows_wait() const {
    return recovered_ && unsettled_ && !flows_->has_builds();
}

bool Applier::defers_rows() const {
    return is_unread() && rows_wait() && unwritten_bytes_ < deferred_bytes_max && !costs_.has_news();
}

bool Applier::is_unread() const {
    return may_defer_rows_ && !changes_.is_watched();
}

// Nobody sees the past: only now may readers and doors begin.
void Applier::begin_reads(std::int64_t now_us) {
    CHECK(!recovered_);
    CHECK(visible() == applied());
    recovered_ = true;
    // Names first: a shard that is ready and knows no names would make undeclared streams of declared ones.
    publish_definitions();
    outputs_.applied(applied());
    for (const auto& [id, stream] : streams_)
        if (!stream->ids_told) ids_->tell_known_ids(*stream);
    flows_->end_replay();
    last_rows_us_ = now_us;
    checkpoints_.restart_timer(now_us);
    // A long replay must not be repeated by the next crash.
    if (applied().value > checkpoints_.durable().value + replay_entries_max) checkpoints_.want();
}

void Applier::answer_leader() {
    CHECK(recovered_);  // admission would otherwise accept duplicates of events that are not replayed yet
    leader_waits_.reset();
    std::vector<StreamFacts> facts;
    for (const auto& [id, stream] : streams_)
        if (!is_restoring(stream->def->name)) facts.push_back(facts_of(*stream, true));
    costs_.publish();  // a start without a replay has had no row commit
    outputs_.recovered(std::move(facts));
    for (const auto& [id, stream] : streams_) {
        stream->told_due_ms = INT64_MIN;
        tell_needs(*stream);
    }
    for (const auto& [id, view] : views_)
        if (view->build && view->build->has_caught_up() && outputs_.view_caught_up) outputs_.view_caught_up(id);
}

StreamFacts Applier::facts_of(const Stream& stream, bool with_recent) const {
    StreamFacts facts;
    facts.stream = stream.def;
    facts.key_version = stream.key_version;
    facts.uses_lz4 = stream.allows_lz4 && !sql::asks_for_zstd(stream.def->schema);
    facts.awaits_ids = stream.id_change.is_pending();
    for (const auto& partition : stream.partitions) {
        facts.end_offsets.push_back(partition->end_offset());
        const std::vector<log::SegmentState> segments = partition->state().stated_segments();
        facts.bytes += static_cast<std::int64_t>(log::plain_bytes_of(segments));
        if (!segments.empty())
            facts.oldest_append_ms = std::min(facts.oldest_append_ms, segments.front().last_append_ms);
    }
    facts.dead_end_offset = stream.dead->end_offset();
    facts.dead_bytes = log::plain_bytes_of(stream.dead->state().segments);
    const std::vector<log::SegmentState> dead = stream.dead->state().stated_segments();
    if (!dead.empty()) facts.oldest_append_ms = std::min(facts.oldest_append_ms, dead.front().last_append_ms);
    facts.runs = stream.runs;
    for (const auto& run : stream.runs)
        facts.oldest_bucket = std::min(facts.oldest_bucket, run->state().bucket);
    if (!stream.recent.empty()) facts.oldest_bucket = std::min(facts.oldest_bucket, stream.recent.begin()->first);
    facts.recent_index = applied();
    if (!with_recent) return facts;
    facts.sealed_index = checkpoints_.newest();
    for (const auto& ids : stream.sealed)
        if (ids.bucket > stream.expired_bucket) facts.recent.push_back(ids);
    facts.sealed_count = facts.recent.size();
    for (const auto& [bucket, ids] : stream.recent)
        facts.recent.push_back({bucket, ids});
    const record::Schema& schema = stream.def->schema;
    const bool has_ids = !facts.runs.empty() || !facts.recent.empty();
    // No record has a stream's age. But only a recent one allows LZ4 without having asked for it.
    const bool is_recent = stream.allows_lz4 && !sql::asks_for_lz4(schema);
    if (has_ids && !is_recent && schema.lenient && record::guesses_id(schema) && schema.partition_by < 0) {
        facts.stored_event = [&disk = disk_, dir = options_.dir, id = stream.def->id,
                              bounds = stream.read_bounds()](const dedup::Place& place) {
            const auto p = static_cast<std::size_t>(place.partition());
            return log::read_value(disk, partition_dir(dir, id, place.partition()), bounds.at(p), place.offset());
        };
    }
    return facts;
}

}  // namespace weir::apply

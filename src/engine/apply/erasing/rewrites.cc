#include "apply/erasing/rewrites.h"

#include "apply/erasing/purge.h"
#include "apply/flows/flows.h"
#include "base/format_rules.h"
#include "definitions/tables.h"
#include "obs/log.h"
#include "sql/topic.h"

#include <algorithm>
#include <atomic>
#include <charconv>
#include <functional>
#include <iterator>
#include <optional>
#include <tuple>

namespace weir::apply {
namespace {

constexpr std::uint64_t merged_bytes_max = 8 * limits::mib;
// As in Kafka, a little that was just written is not compacted.
constexpr std::uint64_t ripe_segment_bytes = 256 * limits::kib, ripe_journal_bytes = 16 * limits::kib;
constexpr std::uint64_t replaced_bytes_kept = 16 * limits::mib;  // more start a checkpoint
constexpr std::int64_t rewrite_again_us = 10'000'000, readers_look_us = 100'000;
constexpr std::int64_t measure_again_us = 600'000'000;  // retention may have taken what did not fit

// Neighbours below the offset `below` become one while they are small. RETAIN cuts whole segments, so none may cover
// more time than `options` allow.
void merge_small(std::vector<log::SegmentState>& stated, std::int64_t below, const log::PartitionOptions& options) {
    std::vector<log::SegmentState> merged;
    for (const log::SegmentState& next : stated) {
        if (merged.empty() || next.base_offset >= below ||
            merged.back().log_bytes + next.log_bytes > std::min(merged_bytes_max, options.segment_bytes) ||
            next.last_append_ms - merged.back().first_append_ms >= options.segment_ms) {
            merged.push_back(next);
            continue;
        }
        log::SegmentState& both = merged.back();
        both.log_bytes += next.log_bytes;
        both.min_time_ms = std::min(both.min_time_ms, next.min_time_ms);
        both.max_time_ms = std::max(both.max_time_ms, next.max_time_ms);
        both.last_append_ms = next.last_append_ms;
    }
    stated = std::move(merged);
}

// Of the files that begin after the index `after`, up to the index `through`.
std::uint64_t journal_bytes(const log::JournalState& journal, LogIndex after, LogIndex through) {
    std::uint64_t bytes = 0;
    for (const log::JournalFileState& file : journal.files)
        if (file.first_index > after && file.first_index <= through) bytes += file.bytes;
    return bytes;
}

// Thinning writes the thinned files again too, so it waits until the others are worth that.
bool is_worth_thinning(const log::JournalState& journal) {
    const LogIndex thinned(journal.files.empty() ? 0 : journal.files.front().generation);
    const std::uint64_t fresh = journal_bytes(journal, thinned, journal.sealed_through);
    return fresh > 0 && fresh >= journal_bytes(journal, LogIndex(0), thinned) / 2;
}

bool has_removes(const log::RewriteState& state) {
    return !std::ranges::all_of(state.waiting, &log::Removal::is_compaction);
}

// Their names begin with <from>-<to> (query/scan/column_file.h).
Status remove_column_files(os::Disk& disk, const std::string& dir, const std::vector<log::SegmentState>& rewritten) {
    const auto names = disk.list(dir);
    if (!names) return names.error().code == Errc::not_found ? Status() : names.error();
    for (const std::string& name : names.value()) {
        log::OffsetRange has;
        const char* const end = name.data() + name.size();
        const char* const dash = std::from_chars(name.data(), end, has.from).ptr;
        if (dash != end) std::from_chars(dash + 1, end, has.to);
        const auto segment = std::ranges::upper_bound(rewritten, has.from, {}, &log::SegmentState::end_offset);
        if (segment == rewritten.end() || segment->base_offset >= has.to) continue;
        if (Status gone = disk.remove(dir + "/" + name); !gone && gone.error().code != Errc::not_found) return gone;
    }
    Status synced = disk.sync_dir(dir);
    return synced || synced.error().code == Errc::not_found ? Status() : synced;
}

}  // namespace

// Whoever runs a step owns it while `is_running`.
struct Applier::Rewrites::Job {
    void step(os::Disk& disk, const std::function<bool()>& may_go_on) {
        const auto go_on = [&] {
            return may_go_on() && !is_dropped ? Status() : Error{Errc::cancelled, "the rewrite was interrupted"};
        };
        if (!status) {
            made.clear();  // it could not be prepared
        } else if (rewrite) {
            auto stepped = rewrite->step(disk, go_on);
            made = stepped ? stepped.value() : std::vector<log::SegmentState>();
            status = stepped ? remove_column_files(disk, dir, made) : stepped.error();
            if (!status && !made.empty()) status = disk.remove_tree(dir);
        } else {
            auto thinned = log::thin_journal(disk, dir, journal, partitions, go_on);
            status = thinned ? Status() : thinned.error();
            if (thinned) journal = std::move(thinned).value();
        }
        has_stepped = true;
        is_running = false;
        is_running.notify_all();
    }

    Place place;
    std::unique_ptr<log::Rewrite> rewrite;  // null: it thins the journal
    std::string dir;                        // of the column files, or of the journal
    std::vector<log::SegmentState> made;
    log::JournalState journal;
    std::vector<log::PartitionFiles> partitions;
    Status status;
    bool is_tight = false;     // the disk has room for one segment at a time
    bool has_stepped = false;  // and that was not adopted yet
    std::atomic<bool> is_running{false}, is_dropped{false};
};

// A topic's configs at one time: each age as the latest append time that has it.
struct Applier::Rewrites::Compaction {
    std::int64_t may_ms = 0, must_ms = 0, ripe_ms = 0, expired_ms = 0;
    std::uint64_t ripe_bytes = 0;
    double dirty_ratio = 0;

    bool has_expired(const log::RewriteState& state) const {
        return state.expiring.offset > state.expired.offset && state.expiring.append_ms <= expired_ms;
    }
    bool is_due(const log::PartitionState& state) const {
        std::uint64_t clean = 0, dirty = 0;
        bool is_late = false;
        for (const log::SegmentState& segment : state.segments) {
            if (segment.base_offset < state.rewrites.compacted_below) {
                clean += segment.plain_bytes();
                continue;
            }
            // The open segment has to be sealed before it can get old enough.
            const bool is_open = &segment == &state.segments.back() && state.has_open_segment();
            if ((is_open ? segment.first_append_ms : segment.last_append_ms) > may_ms) break;
            is_late = is_late || segment.first_append_ms <= must_ms;
            if (!is_open || segment.plain_bytes() >= ripe_bytes || segment.first_append_ms <= ripe_ms)
                dirty += segment.plain_bytes();
        }
        return is_late || (!state.segments.empty() && has_expired(state.rewrites)) ||
               (dirty > 0 && static_cast<double>(dirty) >= dirty_ratio * static_cast<double>(clean + dirty));
    }
};

Applier::Rewrites::Compaction Applier::Rewrites::compaction_of(const Stream& stream, std::int64_t now_ms) const {
    const sql::CompactionConfigs configs = sql::compaction_configs(stream.def->schema);
    const log::Leaps leaps = log::followed(self_.leaps(), now_ms);
    const auto aged = [&](std::int64_t age_ms) {
        return log::older_than(*leaps, std::min(age_ms, record::retain_forever_ms), now_ms);
    };
    return {aged(configs.lag_ms_min),
            aged(configs.lag_ms_max),
            aged(configs.segment_ms),
            aged(configs.tombstone_ms),
            std::min(ripe_segment_bytes, static_cast<std::uint64_t>(configs.segment_bytes)),
            configs.dirty_ratio};
}

std::vector<log::Compact> Applier::Rewrites::due_compactions(std::int64_t now_ms) const {
    std::vector<log::Compact> all;
    for (const auto& [id, stream] : self_.streams_) {
        if (!stream->def->schema.needs_keys() || Flows::build_that_needs(*stream) != nullptr) continue;
        if (is_restoring(stream->def->name)) continue;
        const Compaction compaction = compaction_of(*stream, now_ms);
        for (PartitionNo p = 0; p < std::ssize(stream->partitions); p++) {
            const log::PartitionState& state = stream->partition(p).state();
            if (!state.rewrites.waiting.empty() || !compaction.is_due(state)) continue;
            log::Compact& compact = all.emplace_back(log::Compact{id, p});
            for (const log::SegmentState& segment : state.segments)
                if (segment.generation > 0)
                    compact.sizes.push_back({{segment.base_offset, segment.end_offset}, segment.plain_bytes()});
        }
    }
    return all;
}

Result<Applier::Stream*> Applier::Rewrites::stream_to_change(ObjectId id) const {
    const auto found = self_.streams_.find(id);
    if (found == self_.streams_.end()) return Error{Errc::not_found, "the stream was dropped"};
    if (const View* view = Flows::build_that_needs(*found->second))
        return make_error(Errc::building, view->name,
                          " is being built, and needs these events; try again when it is live");
    TRY(self_.flush_logs());
    return found->second.get();
}

Status Applier::Rewrites::remove(const log::Remove& remove, std::int64_t append_ms) {
    // Without offsets, it only says that something has left the stores.
    if (remove.offsets.empty()) self_.purge_->note_removed();
    // No flow keeps dead letters in its state.
    remove.partition == dead_letter_partition ? self_.purge_->note_removed_rows()
                                              : self_.purge_->note_removed(remove.stream);
    Stream& stream = *TRY(stream_to_change(remove.stream));
    log::PartitionLog* const partition = find({remove.stream, remove.partition});
    std::int64_t end = 0;
    std::vector<log::OffsetRange> offsets = remove.offsets;
    if (partition != nullptr && stream.may_end_elsewhere()) {
        std::erase_if(offsets, [partition](const auto& range) { return range.from >= partition->end_offset(); });
        if (!offsets.empty()) offsets.back().to = std::min(offsets.back().to, partition->end_offset());
    }
    for (const log::OffsetRange& range : offsets) {
        if (partition == nullptr || range.from < end || range.to <= range.from || range.to > partition->end_offset())
            return make_error(Errc::invalid_argument, "these are not ascending offsets of ", stream.def->name);
        end = range.to;
    }
    if (partition == nullptr || end <= partition->start_offset()) return {};
    TRY(partition->seal());
    add(stream, remove.partition, {0, self_.applied(), std::move(offsets)}, append_ms);
    note_removal(remove.stream, remove.partition == dead_letter_partition);
    return {};
}

Status Applier::Rewrites::remove_hidden(ObjectId stream, std::int64_t append_ms) {
    for (PartitionNo p = dead_letter_partition; log::PartitionLog* const partition = find({stream, p}); p++) {
        const std::vector<log::SegmentState> segments = partition->state().stated_segments();
        const std::int64_t start = partition->start_offset();
        if (segments.empty() || segments.front().base_offset >= start) continue;
        Stream& changed = *TRY(stream_to_change(stream));
        TRY(partition->seal());
        add(changed, p, {0, self_.applied(), {{segments.front().base_offset, start}}}, append_ms);
    }
    return {};
}

Status Applier::Rewrites::compact(const log::Compact& compact, std::int64_t append_ms) {
    Stream& stream = *TRY(stream_to_change(compact.stream));
    if (!stream.def->schema.needs_keys())
        return make_error(Errc::conflict, stream.def->name,
                          " keeps every version of a key. To compact it, first ALTER "
                          "STREAM ... SET ('cleanup.policy' = 'compact')");
    const Compaction compaction = compaction_of(stream, append_ms);
    const log::JournalState& journal = stream.journal->state();
    if (compact.partition == log::Compact::all_partitions ||
        journal_bytes(journal, journal.sealed_through, journal.last_index) >= ripe_journal_bytes) {
        stream.journal->seal();
        self_.touch(stream);
    }
    to_thin_.try_emplace(compact.stream);
    for (PartitionNo p = 0; p < std::ssize(stream.partitions); p++) {
        log::PartitionLog& partition = stream.partition(p);
        if (compact.partition != p && compact.partition != log::Compact::all_partitions) continue;
        if (partition.start_offset() == partition.end_offset()) continue;
        TRY(partition.seal());
        show({compact.stream, p});
        log::RewriteState& state = partition.rewrites();
        for (const log::Compact::Size& size : compact.sizes) {
            const auto at =
                std::ranges::lower_bound(state.stated, size.segment.from, {}, &log::SegmentState::base_offset);
            if (at == state.stated.end() || at->base_offset != size.segment.from || size.bytes == 0) continue;
            const std::int64_t end = at + 1 == state.stated.end() ? state.sealed_below : at[1].base_offset;
            if (end == size.segment.to) at->log_bytes = size.bytes;
        }
        const std::int64_t below = std::max(state.compacted_below, partition.offset_before(compaction.may_ms + 1));
        const bool has_expired = compaction.has_expired(state);
        if (below == state.compacted_below && !has_expired) continue;
        if (has_expired) state.expired = state.expiring;
        if (state.expiring.offset == state.expired.offset) state.expiring = {below, append_ms, self_.applied()};
        state.compacted_below = below;
        add(stream, p, {0, self_.applied(), {}, below, state.expired.offset}, append_ms);
    }
    return {};
}

void Applier::Rewrites::add(Stream& stream, PartitionNo partition, log::Removal removal, std::int64_t append_ms) {
    log::RewriteState& state = stream.partition(partition).rewrites();
    log::PartitionOptions options = self_.partition_options(*stream.def);
    if (stream.def->retain_ms == record::retain_forever_ms) options.segment_ms = INT64_MAX;
    // A segment is compacted as a whole, or not at all.
    if (removal.is_compaction() || state.compacted_below == 0)
        merge_small(state.stated, removal.is_compaction() ? state.compacted_below : state.sealed_below, options);
    removal.number = ++state.removals;
    state.waiting.push_back(std::move(removal));
    // As with MAX, their ids are still needed, and can no longer be rebuilt from them.
    if (partition != dead_letter_partition) stream.cut_by_max_ms = std::max(stream.cut_by_max_ms, append_ms);
    self_.purge_->note_expired(state.stated.empty() ? append_ms : state.stated.back().last_append_ms);
    due_.try_emplace({stream.def->id, partition});
    show({stream.def->id, partition});
}

log::PartitionLog* Applier::Rewrites::find(const Place& place) const {
    const auto found = self_.streams_.find(place.first);
    if (found == self_.streams_.end() || place.second < dead_letter_partition ||
        place.second >= std::ssize(found->second->partitions))
        return nullptr;
    return &found->second->partition(place.second);
}

void Applier::Rewrites::show(const Place& place) {
    Stream& stream = *self_.streams_.at(place.first);
    stream.touched_partitions.insert(place.second);
    self_.touch(stream);
    self_.unsettled_ = has_news_ = true;
}

// After a crash, the rows may tell of files that no checkpoint had listed.
void Applier::Rewrites::recover() {
    for (const auto& [id, stream] : self_.streams_) {
        if (stream->journal->state().sealed_through.value > 0) {
            to_thin_.try_emplace(id);
            show({id, 0});
        }
        for (PartitionNo p = dead_letter_partition; p < std::ssize(stream->partitions); p++) {
            const log::RewriteState& state = stream->partition(p).rewrites();
            if (state.sealed_below > 0) show({id, p});
            if (!state.waiting.empty()) due_.try_emplace({id, p});
            if (has_removes(state)) note_removal(id, p == dead_letter_partition);
        }
    }
}

std::uint64_t Applier::Rewrites::free_bytes() const {
    const auto bytes = self_.disk_.free_bytes(self_.options_.dir);
    return bytes ? bytes.value() : UINT64_MAX;
}

// A rewrite must not make the doors refuse events. Where they do already, it may be what frees space.
std::uint64_t Applier::Rewrites::free_bytes_min() const {
    const ApplyOptions& of = self_.options_;
    return free_bytes() < of.disk_reserve_bytes ? of.disk_min_bytes : of.disk_reserve_bytes + of.disk_min_bytes / 4;
}

std::uint64_t Applier::Rewrites::room_wanted() const {
    std::uint64_t bytes = 0;
    for (const auto& [place, due] : due_)
        bytes = std::max(bytes, due.room_wanted);
    return bytes == 0 ? 0 : bytes + self_.options_.disk_reserve_bytes + self_.options_.disk_min_bytes / 4;
}

void Applier::Rewrites::begin(const Place& place, std::uint64_t free_bytes_left) {
    const ApplyOptions& of = self_.options_;
    log::RewriteOptions options{of.partition.index_interval, std::max(of.dedup_memory / 4, limits::mib),
                                of.fingerprint_key};
    options.free_bytes_min = free_bytes_left;
    job_ = std::make_shared<Job>();
    job_->is_tight = std::exchange(due_[place], {}).room_wanted > 0;
    if (job_->is_tight) options.step_bytes = 1;
    job_->place = last_ = place;
    if (auto hidden = hidden_in(place))
        options.hidden = std::move(hidden).value();
    else
        job_->status = hidden.error();
    job_->rewrite =
        std::make_unique<log::Rewrite>(partition_dir(of.dir, place.first, place.second), find(place)->state(), options);
    job_->dir = columns_dir(of.dir, place.first, place.second);
}

// A stream waits for its compactions, but only for one of each partition: they may follow each other without end.
void Applier::Rewrites::begin_thinning() {
    for (auto at = to_thin_.begin(); at != to_thin_.end() && !job_;) {
        const auto found = self_.streams_.find(at->first);
        if (found == self_.streams_.end() || !is_worth_thinning(found->second->journal->state())) {
            at = to_thin_.erase(at);
            continue;
        }
        const Stream& stream = *found->second;
        const log::JournalState& journal = stream.journal->state();
        const bool is_compacted =
            std::ranges::all_of(stream.partitions, [](const auto& log) { return log->rewrites().waiting.empty(); });
        const bool is_overdue = at->second.compactions >= stream.partitions.size();
        const bool is_early = at->second.from_us > self_.clock_.monotonic_us();
        ++at;
        if (is_early || !(is_compacted || is_overdue) || Flows::build_that_needs(stream) != nullptr) continue;
        job_ = std::make_shared<Job>();
        job_->place = {stream.def->id, 0};
        job_->dir = stream.dir + "/journal";
        job_->journal = journal;
        for (PartitionNo p = 0; p < std::ssize(stream.partitions); p++)
            job_->partitions.push_back({partition_dir(self_.options_.dir, stream.def->id, p),
                                        log::read_bound(find({stream.def->id, p})->state())});
    }
}

// A query that began before a Compact would miss the keys whose last versions came after its snapshot. SQLite copies
// its log only as far as the oldest reader has it, which tells when those queries have ended.
void Applier::Rewrites::look_at_readers() {
    const std::int64_t now_us = self_.clock_.monotonic_us();
    if (now_us < awaited_.next_look_us || !self_.database_->may_copy_log()) return;
    const auto copy = self_.database_->prepare("PRAGMA main.wal_checkpoint(PASSIVE)");
    const Result<bool> has_row = copy ? copy.value()->step() : copy.error();
    awaited_.next_look_us = now_us + readers_look_us;
    if (!has_row || !has_row.value() || copy.value()->column(0).integer != 0) return;
    const std::int64_t frames = copy.value()->column(1).integer, copied = copy.value()->column(2).integer;
    if (copied == frames) {
        read_from_ = self_.visible();
        awaited_ = {};
    } else if (copied >= awaited_.frames) {
        read_from_ = std::max(read_from_, awaited_.index);
        awaited_ = {self_.visible(), frames, awaited_.next_look_us};
    }
}

// Partitions take turns, but a Remove goes before any that only has compactions. Readers must know of the gaps first.
void Applier::Rewrites::begin_next() {
    const std::int64_t now_us = self_.clock_.monotonic_us();
    std::optional<std::tuple<bool, bool, Place>> best;
    for (const auto& [place, due] : due_) {
        const std::vector<log::Removal>& waiting = find(place)->rewrites().waiting;
        // A new DEDUP KEY must still find the events that were deleted after it, unless its job keeps failing.
        const Stream& stream = *self_.streams_.at(place.first);
        if (stream.id_change.key_index.value != 0 && stream.repair_pause_us == 0) continue;
        const bool has_its_room = due.room_wanted > 0 && free_bytes() >= free_bytes_min() + due.room_wanted;
        if ((now_us < due.from_us && !has_its_room) || waiting.back().index > self_.visible()) continue;
        const LogIndex last =
            std::prev(std::ranges::find_if_not(waiting.begin() + 1, waiting.end(), &log::Removal::is_compaction))
                ->index;
        if (waiting.front().is_compaction() && last > read_from_) look_at_readers();
        if (waiting.front().is_compaction() && last > read_from_) continue;
        const std::tuple rank(std::ranges::all_of(waiting, &log::Removal::is_compaction), place <= last_, place);
        if (!best || rank < *best) best = rank;
    }
    if (best) begin(std::get<Place>(*best), free_bytes_min());
}

// What the job's last step has made. Errors: those of that step.
Status Applier::Rewrites::adopt() {
    if (!std::exchange(job_->has_stepped, false)) return {};
    if (!job_->rewrite) return adopt_thinned();
    const std::shared_ptr<Job> job = job_;
    log::PartitionLog* const partition = find(job->place);
    if (partition == nullptr || !job->status || job->rewrite->is_done()) job_.reset();
    if (partition == nullptr) return {};  // its folder goes as a whole
    const log::Removal& removal = job->rewrite->removal();
    replace(job->place, job->made, removal.is_compaction() ? LogIndex(0) : removal.index);
    if (job->status && job->rewrite->is_done())
        std::erase_if(partition->rewrites().waiting,
                      [&removal](const log::Removal& one) { return one.number <= removal.number; });
    if (!job_ && removal.is_compaction()) to_thin_[job->place.first].compactions++;
    return job->status;
}

void Applier::Rewrites::replace(const Place& place, const std::vector<log::SegmentState>& segments,
                                LogIndex removed_at) {
    log::PartitionLog& partition = *find(place);
    Replaced replaced{{}, partition.bytes(), next_checkpoint(), removed_at};
    const std::int64_t removed_before = partition.state().removed();
    for (const log::SegmentState& segment : segments) {
        for (std::string& path : partition.adopt(segment))
            replaced.paths.push_back(std::move(path));
        replaced.bytes += segment.plain_bytes();
    }
    replaced.bytes -= partition.bytes();
    replaced_.push_back(std::move(replaced));
    self_.counters_.rewritten_segments += segments.size();
    self_.counters_.removed_records +=
        static_cast<std::uint64_t>(std::max<std::int64_t>(partition.state().removed() - removed_before, 0));
    show(place);
    self_.checkpoints_.note_change();
}

Result<log::PartitionState> Applier::Rewrites::partition_state(ObjectId stream, PartitionNo partition) const {
    TRY(self_.flush_logs());
    const log::PartitionLog* const found = find({stream, partition});
    return found == nullptr ? log::PartitionState() : found->state();
}

// The removals keep waiting. Their rewrites pass over a segment whose generation shows that it has had them.
Status Applier::Rewrites::adopt_healed(ObjectId stream, PartitionNo partition, const std::string& dir,
                                       std::vector<log::SegmentState> segments) {
    const Place place{stream, partition};
    if (find(place) == nullptr) return {};
    if (const auto due = due_.find(place); due != due_.end() && due->second.room_wanted == 0) due->second = {};
    if (segments.empty()) return {};
    const log::PartitionState& state = find(place)->state();
    const std::vector<log::Removal>& waiting = state.rewrites.waiting;
    // Readers must know of the gaps first.
    if (self_.paused_ || (job_ && job_->place == place) || (!waiting.empty() && waiting.back().index > self_.visible()))
        return Error{Errc::building, "the partition is being rewritten"};
    for (log::SegmentState& segment : segments) {
        const auto first =
            std::ranges::lower_bound(state.segments, segment.base_offset, {}, &log::SegmentState::base_offset);
        const auto end =
            std::ranges::lower_bound(state.segments, segment.end_offset, {}, &log::SegmentState::base_offset);
        const auto is_older = [&segment](const log::SegmentState& own) {
            return own.generation <= segment.generation && own.name() != segment.name();
        };
        if (first == end || (first != state.segments.begin() && first->base_offset != segment.base_offset) ||
            (end == state.segments.end() ? state.end_offset : end->base_offset) != segment.end_offset ||
            segment.end_offset > state.rewrites.sealed_below || !std::all_of(first, end, is_older))
            return Error{Errc::conflict, "the other node's segments end elsewhere"};
        segment.first_append_ms = first->first_append_ms;
        segment.last_append_ms = end[-1].last_append_ms;
    }
    const std::string own_dir = partition_dir(self_.options_.dir, stream, partition);
    for (const log::SegmentState& segment : segments) {
        TRY(self_.disk_.rename(log::index_path(dir, segment.name()), log::index_path(own_dir, segment.name())));
        TRY(self_.disk_.rename(log::segment_path(dir, segment.name()), log::segment_path(own_dir, segment.name())));
    }
    TRY(self_.disk_.sync_dir(own_dir));
    const std::string columns = columns_dir(self_.options_.dir, stream, partition);
    if (!remove_column_files(self_.disk_, columns, segments)) TRY(self_.disk_.remove_tree(columns));
    replace(place, segments, waiting.empty() ? LogIndex(0) : waiting.front().index);
    self_.checkpoints_.want();
    return {};
}

Status Applier::Rewrites::adopt_thinned() {
    const std::shared_ptr<Job> job = std::exchange(job_, nullptr);
    if (find(job->place) == nullptr) return {};
    Stream& stream = *self_.streams_.at(job->place.first);
    to_thin_[stream.def->id] = {job->status ? 0 : self_.clock_.monotonic_us() + rewrite_again_us};
    if (!job->status) return job->status;
    if (Flows::build_that_needs(stream) != nullptr) {  // it has begun meanwhile, with the old files
        for (const log::JournalFileState& file : job->journal.files)
            (void)self_.disk_.remove(log::journal_path(job->dir, file));
        return {};
    }
    replaced_.push_back({stream.journal->adopt(job->journal), 0, next_checkpoint(), LogIndex(0), true});
    show(job->place);
    self_.checkpoints_.note_change();
    return {};
}

// Segments go at once: a reader that misses an old one goes on in the new one.
void Applier::Rewrites::unlink_replaced() {
    for (; !replaced_.empty() && replaced_.front().checkpoints <= self_.counters_.checkpoints; replaced_.pop_front()) {
        std::vector<std::string>& paths = replaced_.front().paths;
        if (replaced_.front().is_journal) self_.unlink_later(std::exchange(paths, {}), false);
        for (const std::string& path : paths) {
            const Status gone = log::remove_log_file(self_.disk_, path);
            if (gone || gone.error().code == Errc::not_found) continue;
            obs::log(obs::Level::warning, "unlink_failed", {{"path", path}, {"error", gone.error().detail}});
            replaced_.front().checkpoints = self_.counters_.checkpoints + 1;
            self_.checkpoints_.note_change();
            return;
        }
        if (!paths.empty()) (void)self_.disk_.sync_dir(os::parent_of(paths.front()));  // else a start removes them
    }
}

void Applier::Rewrites::on_failure(const Job& job, const Error& error) {
    const std::uint64_t room = job.rewrite ? job.rewrite->room_wanted() : 0;
    // Thinning has its own time for the next try, and must not hold up a partition.
    if (job.rewrite)
        due_[job.place] = {self_.clock_.monotonic_us() + (room > 0 ? measure_again_us : rewrite_again_us), room};
    const std::string until =
        room > 0 ? concat(room_wanted() / limits::mib + 1, " MiB of the disk are free") : "a later try succeeds";
    obs::log(obs::Level::error, "rewrite_failed",
             {{"stream", self_.streams_.at(job.place.first)->def->name},
              {"error", error.detail},
              {"what", "deleted and compacted events stay on this node until " + until}});
    if (error.code == Errc::corrupt || error.code == Errc::not_found) self_.disk_.report_damage(error);
}

void Applier::Rewrites::settle() {
    unlink_replaced();
    if (job_ && find(job_->place) == nullptr) job_->is_dropped = true;
    // At a stop the last checkpoint may be made already. The next start removes the new files.
    const bool may_work = !self_.paused_ && !(job_ && job_->is_running);
    if (may_work && job_) {
        const std::shared_ptr<Job> job = job_;
        if (const Status adopted = adopt(); !adopted) on_failure(*job, adopted.error());
    }
    std::erase_if(due_, [this](const auto& one) {
        return find(one.first) == nullptr || find(one.first)->rewrites().waiting.empty();
    });
    std::uint64_t replaced_bytes = 0;
    bool is_awaited = false;
    for (const Replaced& one : replaced_) {
        replaced_bytes += one.bytes;
        is_awaited = is_awaited || one.removed_at != LogIndex(0);
    }
    const bool is_tight = job_ && job_->is_tight;
    const bool has_room = replaced_bytes < (is_tight ? 1 : log::RewriteOptions().step_bytes);
    if ((is_awaited || !has_room || replaced_bytes >= replaced_bytes_kept) && self_.checkpoints_.has_change())
        self_.checkpoints_.want();
    if (may_work && has_room && !job_) begin_thinning();
    if (may_work && has_room && !job_) begin_next();
    if (may_work && has_room && job_) {
        job_->is_running = true;
        RewriteStep step = [job = job_](os::Disk& disk, const auto& may_go_on) { job->step(disk, may_go_on); };
        if (self_.outputs_.rewrite)
            self_.outputs_.rewrite(std::move(step));
        else
            step(self_.disk_, [] { return true; });
    }
    publish();
}

void Applier::Rewrites::publish() {
    std::uint64_t through = self_.applied().value, waiting = 0;
    for (const auto& [place, due] : due_) {
        for (const log::Removal& removal : find(place)->rewrites().waiting) {
            through = std::min(through, removal.index.value - 1);
            waiting++;
        }
    }
    for (const Replaced& one : replaced_)
        if (one.removed_at != LogIndex(0)) through = std::min(through, one.removed_at.value - 1);
    self_.counters_.rewritten_index = through;
    self_.counters_.rewrites_waiting = waiting;
    publish_removals();
}

void Applier::Rewrites::note_removal(ObjectId relation, bool is_of_letters) {
    auto all = std::make_shared<LastRemovals>(*last_removals_.get());
    std::erase_if(*all, [this](const auto& one) {
        return !self_.streams_.contains(one.first) && !self_.views_.contains(one.first);
    });
    LastRemoval& last = (*all)[relation];
    if (is_of_letters)
        last.has_waiting_letters = true;
    else
        last = {self_.applied(), true, last.has_waiting_letters};
    last_removals_.set(std::move(all));
    has_waiting_removals_ = true;
}

void Applier::Rewrites::publish_removals() {
    if (!std::exchange(has_waiting_removals_, false)) return;
    auto all = std::make_shared<LastRemovals>(*last_removals_.get());
    for (auto& [relation, last] : *all) {
        last.is_waiting = last.index > self_.visible();
        for (auto at = due_.lower_bound({relation, 0}); at != due_.end() && at->first.first == relation; ++at)
            last.is_waiting = last.is_waiting || has_removes(find(at->first)->rewrites());
        const Place letters{relation, dead_letter_partition};
        last.has_waiting_letters = due_.contains(letters) && has_removes(find(letters)->rewrites());
        has_waiting_removals_ = has_waiting_removals_ || last.is_waiting || last.has_waiting_letters;
    }
    last_removals_.set(std::move(all));
}

LastRemoval Applier::Rewrites::last_removal(ObjectId relation) const {
    const auto all = last_removals_.get();
    const auto found = all->find(relation);
    return found == all->end() ? LastRemoval() : found->second;
}

bool Applier::Rewrites::hold_up(const View& view) {
    return std::ranges::any_of(view.sources(), [](const Stream* stream) {
        return std::ranges::any_of(stream->partitions,
                                   [](const auto& log) { return !log->rewrites().waiting.empty(); });
    });
}

Status Applier::Rewrites::finish_for(const View& view) {
    if (!hold_up(view)) return {};
    if (job_) {
        job_->is_running.wait(true);
        (void)adopt();  // what has failed is tried again
        job_.reset();
    }
    for (const Stream* stream : view.sources())
        for (PartitionNo p = 0; p < std::ssize(stream->partitions); p++)
            TRY(finish({stream->def->id, p}));
    return {};
}

void Applier::Rewrites::finish_removals() {
    for (const auto& [place, due] : due_)
        if (find(place) != nullptr && has_removes(find(place)->rewrites()) && !finish(place)) return;
}

Status Applier::Rewrites::finish(const Place& place) {
    while (!find(place)->rewrites().waiting.empty()) {
        if (!job_) begin(place, self_.options_.disk_min_bytes);
        job_->step(self_.disk_, [] { return true; });
        TRY(adopt());
    }
    return {};
}

Result<log::PartitionState> Applier::partition_state(ObjectId stream, PartitionNo partition) {
    return rewrites_->partition_state(stream, partition);
}

Status Applier::adopt_healed(ObjectId stream, PartitionNo partition, const std::string& dir,
                             const std::vector<log::SegmentState>& segments) {
    return rewrites_->adopt_healed(stream, partition, dir, segments);
}

LastRemoval Applier::last_removal(ObjectId relation) const {
    return rewrites_->last_removal(relation);
}

std::vector<log::Compact> Applier::due_compactions(std::int64_t now_ms) const {
    return recovered_ && !paused_ && format() >= since::compaction ? rewrites_->due_compactions(now_ms)
                                                                   : std::vector<log::Compact>();
}

}  // namespace weir::apply

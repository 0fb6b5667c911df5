#include "apply/erasing/disk_cuts.h"

#include "apply/detail/state.h"
#include "apply/flows/flows.h"
#include "definitions/archive_objects.h"
#include "definitions/kept_offsets.h"
#include "definitions/sink_holds.h"
#include "definitions/tables.h"
#include "log/segment_file.h"
#include "obs/log.h"
#include "record/time.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::int64_t propose_cut_again_us = 1'000'000;  // if apply has not seen the last proposal
constexpr std::int64_t calm_look_every_us = 1'000'000, next_cut_after_us = 100'000;
constexpr std::int64_t plan_cut_again_us = 250'000;
// A cut this long after this node's last proposal comes from another leader.
constexpr std::int64_t cut_reason_lasts_us = 30'000'000;
constexpr std::int64_t look_pause_us_a_stream = 50, look_pause_us_a_segment = 10;  // observe() visits all of them
// By then a sealed segment has its final size. If it is compressed later, the server only stays a little smaller.
constexpr std::int64_t segment_settles_ms = 300'000;

os::FileSpace log_file_space(os::Disk& disk, const std::string& path) {
    const os::FileSpace plain = disk.space_of(path);
    return plain.bytes > 0 ? plain : disk.space_of(concat(path, log::compressed_suffix));
}

const char* cut_reason_text(std::optional<CutReason> reason) {
    if (!reason) return "the leader has decided it, and its log says why";
    return reason == CutReason::growth ? "disk space is low, so the server's data must not grow"
                                       : "ingest needs the disk space to go on";
}

std::string disk_cut_mark(const record::Stream& stream, std::int64_t before_ms) {
    const std::string what =
        concat("MIN of ", stream.name, ": events that arrived before ", record::format_rfc3339(before_ms));
    return log::encode_section(log::Mark{log::Mark::Kind::disk, what, stream.id});
}

}  // namespace

DiskShortfall Applier::measure_disk_shortfall() {
    return disk_cuts_->measure();
}

std::vector<DiskCut> Applier::due_disk_cuts(const std::vector<VoterDisk>& voters, bool leads, std::int64_t now_ms) {
    disk_cuts_->observe(voters);
    return leads ? disk_cuts_->due(now_ms) : std::vector<DiskCut>();
}

DiskShortfall Applier::DiskCuts::measure() {
    const std::uint64_t capacity = parts_.disk.capacity_bytes(parts_.options.dir);
    const Result<std::uint64_t> found = parts_.disk.free_bytes(parts_.options.dir);
    if (capacity == 0 || !found) return {};
    const std::uint64_t reserve = parts_.options.disk_reserve_bytes;
    const std::uint64_t stop_bytes = std::max(reserve, parts_.disk_space.wanted_bytes());
    const DiskLevels levels(capacity, reserve);
    if (levels.shortfall(found.value(), stop_bytes, {}).bytes == 0) return {};
    // When space is very short, the files that were cut go at once, even if a query still reads them.
    if (found.value() < std::max(levels.low / 2, 3 * reserve)) parts_.unlinks.hurry(last_cut_, 0);
    // In whole MiB, so that an idle node's reports stay the same.
    const std::uint64_t free_bytes = (found.value() + removed_bytes()) / limits::mib * limits::mib;
    return levels.shortfall(free_bytes, stop_bytes, parts_.position.index());
}

void Applier::DiskCuts::observe(const std::vector<VoterDisk>& voters) {
    const std::int64_t now_us = parts_.clock.monotonic_us();
    const bool is_short = CutRules::is_any_short(voters);
    const std::int64_t pause_us =
        look_pause_us_a_stream * std::ssize(parts_.streams) + look_pause_us_a_segment * std::ssize(settled_);
    // With enough space, observing only records the server's size. Without that record, the server's own sudden growth
    // would be attributed to other programs.
    const bool is_calm = !is_short && rules_.growth_bytes() == 0 && rules_.needed_bytes() == 0;
    if (now_us - looked_us_ < std::max(pause_us, is_calm ? calm_look_every_us : 0)) return;
    looked_us_ = now_us;
    const bool may_cut =
        std::ranges::any_of(parts_.streams, [](const auto& named) { return named.second->def->retain_min_ms >= 0; }) ||
        !std::ranges::empty(objects_of(parts_.objects.all(), *find_catalog_kind("connector")));
    if (!is_short || !may_cut) settled_.clear();
    if (is_short || may_cut)
        rules_.observe(voters, measure_own(is_short && may_cut), now_us);
    else
        rules_ = {};
}

CutRules::Own Applier::DiskCuts::measure_own(bool with_stored_bytes) {
    const auto size_of = [this](const std::string& path) { return parts_.disk.space_of(path).bytes; };
    const std::string& dir = parts_.options.dir;
    CutRules::Own own{size_of(dir + "/view.db") + size_of(dir + "/state/data.mdb"), size_of(dir + "/view.db-wal"),
                      parts_.position.index()};
    if (with_stored_bytes) {
        own.stored_bytes = own.lasting_bytes + measure_segments();
        const std::uint64_t reserve = parts_.options.disk_reserve_bytes;
        const DiskLevels levels(parts_.disk.capacity_bytes(dir), reserve);
        own.room_bytes = levels.enough - std::min(levels.enough, reserve + levels.margin);
    }
    for (const auto& [id, stream] : parts_.streams) {
        own.lasting_bytes += stream->dead->bytes();
        for (const auto& partition : stream->partitions)
            own.lasting_bytes += partition->bytes();
    }
    if (const auto names = parts_.disk.list(parts_.options.wal_dir))
        for (const std::string& name : names.value())
            own.temporary_bytes += size_of(concat(parts_.options.wal_dir, '/', name));
    return own;
}

// Returns the size on disk of all segments.
std::uint64_t Applier::DiskCuts::measure_segments() {
    std::uint64_t sum = 0;
    auto known = std::exchange(settled_, {});
    for (const auto& [id, stream] : parts_.streams) {
        for (PartitionNo p = dead_letter_partition; p < std::ssize(stream->partitions); p++) {
            const log::PartitionState& state = stream->partition(p).state();
            for (std::size_t i = 0; i < state.segments.size(); i++) {
                const log::SegmentState& segment = state.segments[i];
                const bool is_last = i + 1 == state.segments.size();
                if (is_last && segment.generation == 0) {  // it is never compressed
                    sum += segment.log_bytes;
                    continue;
                }
                const std::tuple key(id, p, segment.base_offset, segment.generation);
                const auto found = known.find(key);
                const std::uint64_t bytes =
                    found != known.end() ? found->second : stored_bytes({stream.get(), p, segment});
                const std::int64_t sealed_ms = is_last ? segment.last_append_ms : state.segments[i + 1].first_append_ms;
                if (parts_.position.last_append_ms() - sealed_ms >= segment_settles_ms)
                    settled_.emplace_hint(settled_.end(), key, bytes);
                sum += bytes;
            }
        }
    }
    return sum;
}

std::vector<DiskCut> Applier::DiskCuts::due(std::int64_t now_ms) {
    const std::int64_t now_us = parts_.clock.monotonic_us();
    const std::uint64_t needed = rules_.needed_bytes();
    if ((needed == 0 && rules_.growth_bytes() == 0) || now_us < next_proposal_us_) return {};
    const std::vector<Segment> segments = cuttable_segments(now_ms);
    std::vector<CutCandidate> candidates;
    std::uint64_t cuttable = 0;
    for (std::size_t i = 0; i < segments.size() && cuttable < std::max(needed, rules_.growth_bytes()); i++) {
        const Segment& next = segments[i];
        candidates.push_back({next.is_held ? next.state.log_bytes : stored_bytes(next), next.is_held});
        if (!next.is_held) cuttable += candidates.back().bytes;
    }
    CutReason reason = CutReason::ingest;
    std::vector<std::size_t> chosen = choose_segments(candidates, rules_.ingest_bytes(cuttable), reason);
    if (chosen.empty()) {
        reason = CutReason::growth;
        chosen = choose_segments(candidates, rules_.growth_bytes(), reason);
    }
    // A repeated proposal takes the same segments, because it names a time and not a size.
    next_proposal_us_ = now_us + (chosen.empty() ? plan_cut_again_us : propose_cut_again_us);
    if (chosen.empty()) return {};
    proposed_for_ = reason;
    proposed_us_ = now_us;
    return cuts_of(segments, chosen);
}

std::vector<Applier::DiskCuts::Segment> Applier::DiskCuts::cuttable_segments(std::int64_t now_ms) const {
    std::vector<Segment> found;
    const StreamHolds holds = stream_holds(parts_.objects.all());
    const auto is_held = [&holds](ObjectId stream, PartitionNo partition, std::int64_t end) {
        const auto hold = holds.find(stream);
        return hold != holds.end() && needs_offsets_below(hold->second.offsets, partition, end);
    };
    const Backlogs backlogs = sink_backlogs(parts_.objects.all());
    for (const auto& [id, stream] : parts_.streams) {
        const record::Stream& def = *stream->def;
        const bool has_min = def.retain_min_ms >= 0;
        const bool may_hold_expired = backlogs.contains(id) && def.retain_ms != record::retain_forever_ms;
        if ((!has_min && !may_hold_expired) || is_restoring(def.name) || Flows::build_that_needs(*stream) != nullptr)
            continue;
        const std::int64_t before_ms =
            log::older_than(parts_.position.leaps(), has_min ? def.retain_min_ms : def.retain_ms, now_ms);
        const std::vector<std::int64_t> kept = kept_offsets(parts_.objects.all(), def.name, stream->partitions.size());
        for (PartitionNo p = dead_letter_partition; p < static_cast<PartitionNo>(kept.size()); p++) {
            const log::PartitionState& state = stream->partition(p).state();
            const std::vector<log::SegmentState> segments = state.stated_segments();
            for (std::size_t i = 0; i < segments.size() && segments[i].last_append_ms < before_ms; i++) {
                const std::int64_t end = i + 1 < segments.size() ? segments[i + 1].base_offset : state.end_offset;
                if (p != dead_letter_partition && end > kept[static_cast<std::size_t>(p)]) break;
                found.push_back({stream.get(), p, segments[i], is_held(id, p, end)});
            }
        }
    }
    std::ranges::stable_sort(found, {}, [](const Segment& one) { return one.state.last_append_ms; });
    return found;
}

std::uint64_t Applier::DiskCuts::stored_bytes(const Segment& segment) const {
    const std::string dir = partition_dir(parts_.options.dir, segment.stream->def->id, segment.partition);
    const std::uint64_t stored = log_file_space(parts_.disk, log::segment_path(dir, segment.state.name())).bytes;
    // A rewritten segment has another name. Its stated size is too high, so the next cut takes the rest.
    return stored > 0 ? stored : segment.state.log_bytes;
}

std::vector<DiskCut> Applier::DiskCuts::cuts_of(const std::vector<Segment>& segments,
                                                const std::vector<std::size_t>& chosen) const {
    std::map<ObjectId, DiskCut> by_stream;
    const bool has_archive = static_cast<bool>(archive_history(parts_.objects.all()));
    for (const std::size_t at : chosen) {
        const Segment& next = segments[at];
        const record::Stream& def = *next.stream->def;
        DiskCut& cut = by_stream[def.id];
        cut.retain = {.stream = def.id,
                      .appended_before_ms = next.state.last_append_ms + 1,
                      .version = def.version,
                      .is_for_disk = def.retain_min_ms >= 0};  // otherwise these events are past RETAIN
        // Apply keeps a held segment and counts it. At the sink's limit, only this stream refuses events.
        if (has_archive && !next.is_held && cut.retain.is_for_disk)
            cut.mark = disk_cut_mark(def, cut.retain.appended_before_ms);
    }
    std::vector<DiskCut> cuts;
    cuts.reserve(by_stream.size());
    for (auto& [id, cut] : by_stream)
        cuts.push_back(std::move(cut));
    return cuts;
}

log::Retain Applier::DiskCuts::within_min(log::Retain retain) const {
    const auto found = parts_.streams.find(retain.stream);
    if (!retain.is_for_disk || found == parts_.streams.end()) return retain;
    const std::int64_t min_ms = found->second->def->retain_min_ms;
    const std::int64_t before_ms =
        min_ms < 0 ? INT64_MIN : log::older_than(parts_.position.leaps(), min_ms, parts_.position.last_append_ms());
    retain.appended_before_ms = std::min(retain.appended_before_ms, before_ms);
    return retain;
}

// Changes only what this node measures, and nothing that is stored.
void Applier::DiskCuts::note_freed(Stream& stream, PartitionNo partition, std::int64_t offset) {
    if (last_cut_ != parts_.position.index() || last_cut_stream_ != stream.def->id) log_cut(*stream.def);
    last_cut_ = parts_.position.index();
    last_cut_stream_ = stream.def->id;
    looked_us_ = INT64_MIN / 2;  // observe again, so that the next proposal takes this cut into account
    next_proposal_us_ = proposed_us_ + next_cut_after_us;
    parts_.checkpoints.want();  // the files are unlinked only after one
    for (const log::SegmentState& segment : stream.partition(partition).state().segments)
        if (segment.base_offset < offset)
            rules_.note_cut(last_cut_, segment.plain_bytes(), stored_bytes({&stream, partition, segment}));
}

void Applier::DiskCuts::note_expiry(Stream& stream, PartitionNo partition, std::int64_t offset) {
    if (rules_.needed_bytes() == 0 && rules_.growth_bytes() == 0) return;
    const Backlogs backlogs = sink_backlogs(parts_.objects.all());
    const auto backlog = backlogs.find(stream.def->id);
    if (backlog != backlogs.end() && needs_offsets_below(backlog->second, partition, offset))
        note_freed(stream, partition, offset);
}

void Applier::DiskCuts::note_cut(Stream& stream, PartitionNo partition, std::int64_t offset) {
    note_freed(stream, partition, offset);
    const log::PartitionLog& partition_log = stream.partition(partition);
    std::int64_t newest_ms = INT64_MIN, least_ms = INT64_MAX, greatest_ms = INT64_MIN;
    for (const log::SegmentState& segment : partition_log.state().stated_segments()) {
        if (segment.base_offset >= offset) continue;
        newest_ms = segment.last_append_ms;
        least_ms = std::min(least_ms, segment.min_time_ms);
        greatest_ms = std::max(greatest_ms, segment.max_time_ms);
    }
    if (partition == dead_letter_partition) return;
    // As with MAX, their ids are still needed, and can no longer be rebuilt from them.
    stream.cut_by_max_ms = std::max(stream.cut_by_max_ms, newest_ms);
    const std::int64_t events = offset - partition_log.start_offset();
    parts_.counters.disk_cut_events += static_cast<std::uint64_t>(events);
    const std::uint64_t id = stream.def->id.packed();
    // Version 0.7 did not record the event times of its cuts, so assume that they cover all times up to `kept_since`.
    parts_.exec_later(concat("INSERT OR IGNORE INTO _cut_times SELECT stream, ", -INT64_MAX,
                             ", kept_since FROM _disk_cuts WHERE stream = ", id, "; INSERT INTO _cut_times VALUES (",
                             id, ", ", least_ms, ", ", greatest_ms,
                             ") ON CONFLICT DO UPDATE SET least = min(least, excluded.least), greatest = max(greatest, "
                             "excluded.greatest)"));
    parts_.exec_later(concat("INSERT INTO _disk_cuts VALUES (", id, ", ", newest_ms + 1, ", ",
                             parts_.position.last_append_ms(), ", ", events,
                             ") ON CONFLICT (stream) DO UPDATE SET kept_since = max(kept_since, excluded.kept_since), "
                             "time = excluded.time, events = events + excluded.events"));
}

void Applier::DiskCuts::log_cut(const record::Stream& stream) {
    if (parts_.clock.monotonic_us() - proposed_us_ >= cut_reason_lasts_us) proposed_for_.reset();
    const Result<std::uint64_t> free_bytes = parts_.disk.free_bytes(parts_.options.dir);
    obs::log(obs::Level::warning, "disk_cut",
             {{"stream", stream.name},
              {"why", cut_reason_text(proposed_for_)},
              {"free_bytes", free_bytes ? std::to_string(free_bytes.value()) : ""}});
}

void Applier::DiskCuts::note_removed(const std::vector<std::string>& paths) {
    if (paths.empty()) return;
    if (removed_.empty() || removed_.back().index != parts_.position.index()) {
        (void)removed_bytes();
        removed_.push_back({parts_.position.index()});
    }
    Removed& removed = removed_.back();
    for (const std::string& path : paths) {
        const os::FileSpace space = log_file_space(parts_.disk, path);
        (space.has_other_names ? removed.linked_bytes : removed.bytes) += space.bytes;
    }
    if (removed.linked_bytes > 0 && removed.copies.empty()) removed.copies = list_copies();
}

// Returns the size of the removed files whose space is not free yet, and forgets the others.
std::uint64_t Applier::DiskCuts::removed_bytes() {
    const bool has_links = std::ranges::any_of(removed_, [](const Removed& one) { return !one.copies.empty(); });
    const std::vector<std::string> copies = has_links ? list_copies() : std::vector<std::string>();
    std::uint64_t sum = 0;
    std::erase_if(removed_, [&](const Removed& one) {
        const bool is_unlinked = !parts_.unlinks.has_files_through(one.index);
        if (is_unlinked && std::ranges::find_first_of(one.copies, copies) == one.copies.end()) return true;
        sum += one.linked_bytes + (is_unlinked ? 0 : one.bytes);
        return false;
    });
    return sum;
}

std::vector<std::string> Applier::DiskCuts::list_copies() const {
    Result<std::vector<std::string>> names = parts_.disk.list(parts_.options.dir + ".outgoing");
    return names ? std::move(names).value() : std::vector<std::string>();
}

}  // namespace weir::apply

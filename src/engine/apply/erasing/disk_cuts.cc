#include "apply/erasing/disk_cuts.h"

#include "apply/detail/state.h"
#include "apply/flows/flows.h"
#include "definitions/archive_objects.h"
#include "definitions/kept_offsets.h"
#include "definitions/sink_holds.h"
#include "definitions/tables.h"
#include "log/segment_file.h"
#include "record/time.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::int64_t propose_cut_again_us = 1'000'000;  // if apply has not seen the last proposal
constexpr std::int64_t plan_cut_again_us = 250'000;       // if nothing could be cut

os::FileSpace log_file_space(os::Disk& disk, const std::string& path) {
    const os::FileSpace plain = disk.space_of(path);
    return plain.bytes > 0 ? plain : disk.space_of(concat(path, log::compressed_suffix));
}

// Returns the smallest shortfall that must be freed for a majority of the voters to have enough space.
DiskShortfall shortfall_of_majority(std::vector<DiskShortfall> voters) {
    std::ranges::sort(voters, {}, &DiskShortfall::bytes);
    return voters[voters.size() / 2];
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

std::vector<DiskCut> Applier::due_disk_cuts(const std::vector<DiskShortfall>& voters, std::int64_t now_ms) {
    return disk_cuts_->due(voters, now_ms);
}

DiskShortfall Applier::DiskCuts::measure() {
    const std::uint64_t capacity = parts_.disk.capacity_bytes(parts_.options.dir);
    const Result<std::uint64_t> found = parts_.disk.free_bytes(parts_.options.dir);
    if (capacity == 0 || !found) return {};
    // A tenth of a small disk is less than the reserve, below which the doors refuse events.
    const std::uint64_t reserve = parts_.options.disk_reserve_bytes;
    const std::uint64_t low = std::max(capacity / 10, reserve + std::min(capacity / 4, 2 * reserve));
    const std::uint64_t enough = low + capacity / 20;
    const auto has_min = [](const auto& named) { return named.second->def->retain_min_ms >= 0; };
    if (found.value() >= enough || std::ranges::none_of(parts_.streams, has_min)) return {};
    // When space is very short, the files that were cut go at once, even if a query still reads them.
    if (found.value() < std::max(low / 2, 3 * reserve)) parts_.unlinks.hurry(last_cut_, 0);
    // In whole MiB, so that an idle node's reports stay the same.
    const std::uint64_t free_bytes = (found.value() + removed_bytes()) / limits::mib * limits::mib;
    if (free_bytes >= enough) return {};
    const std::uint64_t bytes = enough - free_bytes;
    return {bytes, std::min(bytes, std::max(bytes / 4, capacity / 100)), free_bytes < low, parts_.position.index()};
}

std::vector<DiskCut> Applier::DiskCuts::due(std::vector<DiskShortfall> voters, std::int64_t now_ms) {
    if (voters.empty()) return {};
    const auto with_space = static_cast<std::size_t>(std::ranges::count(voters, false, &DiskShortfall::is_low));
    is_cutting_ = with_space <= voters.size() / 2 || (is_cutting_ && shortfall_of_majority(voters).bytes > 0);
    const std::int64_t now_us = parts_.clock.monotonic_us();
    if (!is_cutting_ || parts_.unlinks.has_files_through(last_cut_) || now_us < next_proposal_us_) return {};
    // A shortfall that was measured before the last cut is outdated.
    for (DiskShortfall& voter : voters)
        if (voter.applied < last_cut_) voter = {};
    const std::uint64_t bytes = shortfall_of_majority(std::move(voters)).step_bytes;
    if (bytes == 0) return {};
    std::vector<DiskCut> cuts = plan(bytes, now_ms);
    is_cutting_ = !cuts.empty();
    // A repeated proposal takes the same segments, because it names a time and not a size.
    next_proposal_us_ = now_us + (is_cutting_ ? propose_cut_again_us : plan_cut_again_us);
    return cuts;
}

std::vector<DiskCut> Applier::DiskCuts::plan(std::uint64_t bytes, std::int64_t now_ms) const {
    struct Candidate {
        const Stream* stream = nullptr;
        PartitionNo partition = 0;
        log::SegmentState segment;
        bool is_held = false;  // by a lossless sink
    };
    std::vector<Candidate> candidates;
    const StreamHolds holds = stream_holds(parts_.objects.all());
    const auto is_held = [&holds](ObjectId stream, PartitionNo partition, std::int64_t end) {
        const auto hold = holds.find(stream);
        if (hold == holds.end() || partition == dead_letter_partition) return false;
        const auto at = static_cast<std::size_t>(partition);
        return at >= hold->second.offsets.size() || end > hold->second.offsets[at];
    };
    for (const auto& [id, stream] : parts_.streams) {
        const record::Stream& def = *stream->def;
        if (def.retain_min_ms < 0 || is_restoring(def.name) || Flows::build_that_needs(*stream) != nullptr) continue;
        const std::int64_t before_ms = log::older_than(parts_.position.leaps(), def.retain_min_ms, now_ms);
        const std::vector<std::int64_t> kept = kept_offsets(parts_.objects.all(), def.name, stream->partitions.size());
        for (PartitionNo p = dead_letter_partition; p < static_cast<PartitionNo>(kept.size()); p++) {
            const log::PartitionState& state = stream->partition(p).state();
            const std::vector<log::SegmentState> segments = state.stated_segments();
            for (std::size_t i = 0; i < segments.size() && segments[i].last_append_ms < before_ms; i++) {
                const std::int64_t end = i + 1 < segments.size() ? segments[i + 1].base_offset : state.end_offset;
                if (p != dead_letter_partition && end > kept[static_cast<std::size_t>(p)]) break;
                candidates.push_back({stream.get(), p, segments[i], is_held(id, p, end)});
            }
        }
    }
    std::ranges::sort(candidates, {}, [](const Candidate& one) { return one.segment.last_append_ms; });
    std::map<ObjectId, DiskCut> by_stream;
    const bool has_archive = static_cast<bool>(archive_history(parts_.objects.all()));
    for (const Candidate& next : candidates) {
        if (bytes == 0) break;
        const record::Stream& def = *next.stream->def;
        DiskCut& cut = by_stream[def.id];
        cut.retain = {.stream = def.id,
                      .appended_before_ms = next.segment.last_append_ms + 1,
                      .version = def.version,
                      .is_for_disk = true};
        // Apply keeps this segment and counts it as held. At the sink's limit, only this stream refuses events.
        if (next.is_held) continue;
        if (has_archive) cut.mark = disk_cut_mark(def, cut.retain.appended_before_ms);
        const std::string dir = partition_dir(parts_.options.dir, def.id, next.partition);
        const std::uint64_t stored = log_file_space(parts_.disk, log::segment_path(dir, next.segment.name())).bytes;
        // A rewritten segment has another name. Its stated size is too high, so the next cut takes the rest.
        bytes -= std::min(bytes, stored > 0 ? stored : next.segment.log_bytes);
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

void Applier::DiskCuts::note_cut(Stream& stream, PartitionNo partition, std::int64_t offset) {
    last_cut_ = parts_.position.index();
    next_proposal_us_ = 0;
    parts_.checkpoints.want();  // the files are unlinked only after one
    if (partition == dead_letter_partition) return;
    const log::PartitionLog& partition_log = stream.partition(partition);
    std::int64_t newest_ms = INT64_MIN;
    for (const log::SegmentState& segment : partition_log.state().stated_segments())
        if (segment.base_offset < offset) newest_ms = segment.last_append_ms;
    // As with MAX, their ids are still needed, and can no longer be rebuilt from them.
    stream.cut_by_max_ms = std::max(stream.cut_by_max_ms, newest_ms);
    const std::int64_t events = offset - partition_log.start_offset();
    parts_.counters.disk_cut_events += static_cast<std::uint64_t>(events);
    parts_.exec_later(concat("INSERT INTO _disk_cuts VALUES (", stream.def->id.packed(), ", ", newest_ms + 1, ", ",
                             parts_.position.last_append_ms(), ", ", events,
                             ") ON CONFLICT (stream) DO UPDATE SET kept_since = max(kept_since, excluded.kept_since), "
                             "time = excluded.time, events = events + excluded.events"));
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

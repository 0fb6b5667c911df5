// What Kafka's clients do to a stream beside sending records: DeleteRecords, CreatePartitions, and the end of
// transactions.
#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/erasing/purge.h"
#include "apply/flows/flows.h"
#include "base/format_rules.h"
#include "definitions/sink_holds.h"
#include "definitions/tables.h"
#include "obs/log.h"
#include "sql/protection.h"

#include <algorithm>
#include <functional>
#include <string>

namespace weir::apply {
namespace {

// Less stays in a lane for a while, or each small transaction would create a file.
constexpr std::uint64_t lane_bytes_min = 16 * limits::mib;
constexpr std::int64_t lane_kept_ms = 10'000;

// The answer to DeleteRecords has no place for a warning.
void log_unwritten_events(const ObjectMap& objects, const log::Trim& trim, log::OffsetRange removed) {
    const StreamHolds holds = stream_holds(objects);
    const auto hold = holds.find(trim.stream);
    if (hold == holds.end()) return;
    const std::vector<std::int64_t>& written = hold->second.offsets;
    const auto p = static_cast<std::size_t>(trim.partition);
    const std::int64_t count = removed.to - std::max(removed.from, p < written.size() ? written[p] : 0);
    if (count <= 0) return;
    obs::log(obs::Level::warning, "unwritten_events_removed",
             {{"sink", hold->second.sink}, {"partition", std::to_string(p)}, {"events", std::to_string(count)}});
}

}  // namespace

// DELETE also trims dead letters, on a full disk.
// The offset -1 is the end. Errors: not_found, invalid_argument (not an offset of the partition), building (ask again
// later).
Status Applier::trim(const log::Trim& trim, std::int64_t append_ms) {
    const auto found = streams_.find(trim.stream);
    const bool is_of_letters = trim.partition == dead_letter_partition && format() >= since::dead_letter_trims;
    if (found == streams_.end() || (trim.partition < 0 && !is_of_letters) ||
        trim.partition >= found->second->def->schema.partitions)
        return Error{Errc::not_found, "the stream was dropped"};
    Stream& stream = *found->second;
    if (stream.flow != nullptr && !is_of_letters)
        return Error{Errc::conflict, "only RETAIN removes events of a derived stream or a table"};
    if (!is_of_letters) TRY(sql::check_unprotected(*stream.def, "its oldest events would be removed"));
    log::PartitionLog& partition = stream.partition(trim.partition);
    const std::int64_t offset = trim.offset == -1 ? partition.end_offset() : trim.offset;
    if (offset < 0 || offset > partition.end_offset())
        return make_error(Errc::invalid_argument, "the partition ends at offset ", partition.end_offset());
    if (offset <= partition.start_offset()) return {};
    // How far a build is differs between replicas, so each would lose other events.
    if (const View* view = Flows::build_that_needs(stream))
        return make_error(Errc::building, view->name, " is being built, and needs these events");
    TRY(flush_logs());
    if (!is_of_letters) log_unwritten_events(objects_.all(), trim, {partition.start_offset(), offset});
    // As with MAX, their ids are still needed, and can no longer be rebuilt from them.
    if (!is_of_letters) stream.cut_by_max_ms = std::max(stream.cut_by_max_ms, append_ms);
    purge_->note_expired(append_ms);
    if (!is_of_letters && format() >= since::removal_times) stream.note_removal(partition, offset);
    unlink_later(partition.advance_start(offset), false);
    if (!is_of_letters) unlink_later(stream.trim_journal(append_ms, format()), false);
    stream.touched_partitions.insert(trim.partition);
    drop_late_rows(stream, trim.partition, offset);
    touch(stream);
    return {};
}

// Removes the staged batches that no transaction needs any more.
Status Applier::trim_staging(std::int64_t append_ms, bool at_once) {
    const auto found = streams_.find(log::staging_stream);
    if (found == streams_.end()) return {};
    Stream& stream = *found->second;
    TRY(flush_logs());
    for (PartitionNo p = 0; p < log::staging_lanes; p++) {
        log::PartitionLog& lane = stream.partition(p);
        const std::vector<log::SegmentState> segments = lane.state().stated_segments();
        if (segments.empty()) continue;
        const bool is_young = append_ms - segments.front().first_append_ms < lane_kept_ms;
        if (!at_once && log::plain_bytes_of(segments) < lane_bytes_min && is_young) continue;
        const std::int64_t start = staging().first_needed(p).value_or(lane.end_offset());
        if (start > lane.start_offset()) purge_->note_expired(segments.back().last_append_ms);
        unlink_later(lane.advance_start(start), false);
        stream.touched_partitions.insert(p);
    }
    unlink_later(stream.trim_journal(append_ms, format()), false);
    touch(stream);
    return {};
}

// Errors: conflict.
Status Applier::add_partitions(Stream& stream, const record::Stream& next) {
    const auto count = static_cast<std::size_t>(next.schema.partitions);
    if (count == stream.partitions.size()) return {};
    if (next.is_derived || next.is_table())
        return Error{Errc::conflict, "the partitions of a derived stream or a table cannot be changed"};
    if (!stream.views.empty()) {
        // Without their names, which the caller's key may not be allowed to see.
        return make_error(Errc::conflict, "flows depend on the partitions of ", next.name,
                          " (see sys.lineage): drop them, add the partitions, and create them again");
    }
    for (auto p = static_cast<PartitionNo>(stream.partitions.size()); p < next.schema.partitions; p++) {
        // In a replay, its folder may hold what came after the checkpoint.
        const std::string dir = partition_dir(options_.dir, next.id, p);
        stream.partitions.push_back(TRY(log::PartitionLog::open(disk_, dir, {}, partition_options(next))));
        stream.touched_partitions.insert(p);
    }
    stream.arrivals.last_ms.resize(count, INT64_MIN);
    stream.known.resize(count);
    stream.checkpoint_ends.resize(count);
    return {};
}

}  // namespace weir::apply

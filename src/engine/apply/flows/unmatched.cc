// The part of Applier::Flows that tries events without a partner again (flow/unmatched_events.h).
//
// An event is read from its stream once more, and takes the same way as at its arrival, with its own offset and times.
// The entry that tries it also takes it off the list, so it never counts twice.
#include "apply/erasing/rewrites.h"
#include "apply/flows/flows.h"
#include "base/semantics_rules.h"
#include "definitions/tables.h"
#include "stream/widened_state.h"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace weir::apply {
namespace {

constexpr const char* unmatched_letter = "U";  // in the state store, behind the prefix of their flow
constexpr std::size_t retried_block_bytes = 64 * limits::kib;

struct RetriedBatch {
    std::size_t events = 1;  // of those that are due, it is the batch of so many
    log::JournalBatch place = {};
    std::string bytes = {};  // with only those; empty: they are gone
};

// Reads the batch of the first of `due`.
Result<RetriedBatch> read_batch_of(std::span<const UnmatchedEvent> due, os::Disk& disk, std::string dir,
                                   const log::PartitionState& state) {
    const UnmatchedEvent& first = due.front();
    if (first.offset < state.start_offset) return RetriedBatch();
    const log::ReadRange range{.from_offset = first.offset, .block_bytes = retried_block_bytes};
    const auto batches = TRY(log::PartitionReader::open(disk, std::move(dir), log::read_bound(state), range, true));
    while (const std::optional<std::string_view> bytes = TRY(batches->next())) {
        const record::BatchView batch = TRY(record::read_batch(*bytes));
        const std::int64_t base = batch.header.base_offset, end = batch.next_offset();
        if (end <= first.offset) continue;
        if (base > first.offset) break;
        const auto is_in_it = [&](const UnmatchedEvent& event) {
            return event.entry == first.entry && event.partition == first.partition && event.offset < end;
        };
        const std::span<const UnmatchedEvent> own(due.begin(), std::ranges::find_if_not(due, is_in_it));
        const auto is_due = [own](const record::Record& event) {
            return std::ranges::binary_search(own, event.offset, {}, &UnmatchedEvent::offset);
        };
        return RetriedBatch{own.size(),
                            {first.partition, static_cast<std::uint32_t>(end - base), base},
                            TRY(record::filter_batch(batch, is_due))};
    }
    return RetriedBatch();
}

}  // namespace

// A derived stream whose SELECT was replaced may still keep events from the joins of the earlier one.
Status Applier::Flows::open_unmatched(View& view) {
    const bool may_keep = view.semantics >= since::unmatched_events_kept && !view.rows && !view.waiting &&
                          (view.joins || view.history.counts.unmatched > 0);
    if (may_keep && !view.unmatched)
        view.unmatched = TRY(UnmatchedEvents::open(timeline_options(view, unmatched_letter), self_.drafts_));
    if (!view.unmatched) return {};
    for (stream::Timeline* timeline : view.unmatched->timelines())
        if (std::ranges::count(view.timelines, timeline) == 0) view.timelines.push_back(timeline);
    if (!may_keep) return view.unmatched->clear();  // as a start would find it
    if (view.joins) view.joins->keep_unmatched_in(*view.unmatched, self_.options_.fingerprint_key);
    if (view.joined_views)
        view.joined_views->on_new_row = [&view](ObjectId source, std::span<const store::Value> key) {
            return view.joins->note_partner(source, key);
        };
    return {};
}

Status Applier::Flows::erase_unmatched(View& view) {
    const std::unique_ptr<UnmatchedEvents> closed = std::move(view.unmatched);
    if (!closed) return {};
    for (stream::Timeline* timeline : closed->timelines()) {
        std::erase(view.timelines, timeline);
        TRY(stream::put_in_drafts(self_.drafts_,
                                  [timeline](auto& changes) { return timeline->collect_checkpoint(changes); }));
    }
    return stream::erase_state(self_.drafts_, timeline_options(view, unmatched_letter).prefix);
}

// Tells the joins which keys this entry has changed in their tables. A joined view does that by itself.
Status Applier::Flows::note_new_partners(View& view, Entry& entry) {
    if (!view.unmatched->has_waiting_events()) return {};
    for (Stream* table : view.tables) {
        const record::Stream& def = *table->def;
        std::vector<store::Value> key(def.primary_key.size());
        std::vector<std::string> scratch(key.size());
        TRY(read(*table, entry, view, false, [&](const stream::PartitionRows& rows, auto) -> Status {
            for (const std::uint32_t row : rows.rows) {
                for (std::size_t part = 0; part < key.size(); ++part) {
                    const auto c = static_cast<std::size_t>(def.primary_key[part]);
                    key[part] = stream::cell_value(def.schema.columns[c], *rows.columns, c, row, scratch[part]);
                }
                TRY(view.joins->note_partner(def.id, key));
            }
            return {};
        }));
    }
    return {};
}

// `feed` is what the flow does with the events of its input.
Status Applier::Flows::retry_unmatched(View& view, Entry& entry, const OnRows& feed) {
    if (!view.unmatched) return {};
    TRY(note_new_partners(view, entry));
    std::vector<UnmatchedEvent> due = TRY(view.unmatched->take_due(entry.append_ms));
    if (due.empty()) return {};
    Stream& input = *view.inputs.at(0);
    const std::uint64_t count = due.size();
    std::erase_if(due, [&](const UnmatchedEvent& event) {
        return event.stream != input.def->id || (!view.joins && event.missing.front().path != 0);
    });
    TRY(self_.flush_logs());
    // Each node compacts when it has time, and all must find the same events.
    if (past_of(input.def->id).is_compacted) TRY(self_.rewrites_->finish_for(view));
    const FlowCounts before = view.history.counts;
    std::uint64_t tried = 0;
    for (std::span<const UnmatchedEvent> left(due); !left.empty();) {
        const PartitionNo partition = left.front().partition;
        Result<RetriedBatch> stored =
            read_batch_of(left, self_.disk_, partition_dir(self_.options_.dir, input.def->id, partition),
                          input.partition(partition).state());
        // As in a build, damage in old events does not end the node, unless another node has them.
        const bool is_damaged = !stored && (stored.error().code == Errc::corrupt || stored.error().os_errno == EIO);
        RetriedBatch batch = is_damaged && !self_.options_.can_get_copy ? RetriedBatch() : TRY(std::move(stored));
        const std::span<const UnmatchedEvent> events = left.first(batch.events);
        left = left.subspan(batch.events);
        if (batch.bytes.empty()) continue;
        const auto bytes = std::make_shared<const std::string>(std::move(batch.bytes));
        Entry arrival{.index = events.front().entry, .append_ms = events.front().append_ms};
        arrival.batches[input.def->id].push_back({.place = batch.place, .bytes = *bytes, .owned = bytes});
        TRY(read(input, arrival, view, view.deriver != nullptr,
                 [&](const stream::PartitionRows& rows, std::span<const record::Record> records) -> Status {
                     for (std::size_t i = 0; i < rows.rows.size(); ++i, ++tried) {
                         stream::PartitionRows one = rows;
                         one.base_offset += static_cast<std::int64_t>(i);
                         one.rows = rows.rows.subspan(i, 1);
                         const auto event =
                             std::ranges::lower_bound(events, one.base_offset, {}, &UnmatchedEvent::offset);
                         if (view.joins) view.joins->retry(event->missing);
                         const Status fed = feed(one, records.empty() ? records : records.subspan(i, 1));
                         if (view.joins) view.joins->retry({});
                         TRY(Status(fed));
                     }
                     return {};
                 }));
    }
    // Each event was seen and filtered at its arrival. An operator has its own counts, from which readers take
    // `retried`.
    const std::uint64_t filtered = view.history.counts.filtered;
    view.history.counts = {before.seen, filtered - std::min(filtered, tried), before.unmatched, before.retried + tried};
    return view.unmatched->give_up(count - tried);
}

}  // namespace weir::apply

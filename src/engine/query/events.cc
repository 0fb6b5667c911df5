#include "query/events.h"

#include "base/check.h"
#include "base/number_text.h"
#include "definitions/tables.h"
#include "log/partition.h"
#include "query/append_times.h"
#include "query/log_snapshot.h"
#include "query/partition_reads.h"
#include "query/view_db.h"
#include "record/batch.h"
#include "store/reader.h"

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <set>
#include <utility>

namespace weir::query {
namespace {

std::string deleted_key_of(const record::Record& record) {
    return std::string(!record.has_value && record::reads_tombstones(record.reader) ? record.key : "");
}

constexpr std::size_t open_partitions_max = 16;    // each open reader keeps a block of up to 1 MiB
constexpr std::uint32_t events_max = 10'000;       // of one page, whatever the caller asks for
constexpr std::uint32_t plan_events_max = 65'536;  // of one plan
constexpr std::uint32_t records_max = 65'536;      // journal records of one page: entries may hold no event at all

struct PageSnapshot : LogSnapshot {
    bool has_expired = false;  // the stream has lost its oldest events (durable/lost_offsets.h)
};

// One page or plan, in one snapshot.
class PageReader {
  public:
    PageReader(os::Disk& disk, const EventQuery& query, const PageSnapshot& snapshot)
        : disk_(disk), query_(query), snapshot_(snapshot), journal_dir_(journal_dir(query.shard_dir, query.stream)) {}

    Result<EventPage> read() {
        const Cursor start = TRY(start_of_query());
        const std::uint32_t limit = std::min(query_.limit, events_max);
        std::uint64_t bytes = 0;
        TRY(walk(start, [&](const PlannedBatch& batch) -> Result<std::uint64_t> {
            const std::int64_t gaps_below = snapshot_.gaps_of(batch.partition).below;
            for (std::int64_t offset = batch.from_offset; offset < batch.to_offset; ++offset) {
                const bool is_full =
                    page_.events.size() >= limit || (!page_.events.empty() && bytes >= query_.bytes_max);
                if (is_full && offset >= gaps_below) return static_cast<std::uint64_t>(offset - batch.from_offset);
                const record::Record* const record = TRY(first_in(batch.partition, offset, batch.to_offset));
                if (record == nullptr) break;
                offset = record->offset;
                const auto taken = static_cast<std::uint64_t>(offset - batch.from_offset);
                if (is_full) return taken;
                bytes += record->has_value ? record->value.size() : record->key.size();
                const Cursor cursor{page_.next.shard, batch.index, batch.ordinal + static_cast<std::uint32_t>(taken),
                                    page_.next.log};
                page_.events.push_back({cursor, batch.partition, offset, batch.append_time_ms,
                                        std::string(record->value), !record->has_value, record->timestamp_ms,
                                        deleted_key_of(*record)});
            }
            return static_cast<std::uint64_t>(batch.to_offset - batch.from_offset);
        }));
        return std::move(page_);
    }

    Result<EventPlan> plan() {
        const Cursor start = TRY(start_of_query());
        EventPlan plan;
        const std::uint64_t limit = std::clamp<std::uint32_t>(query_.limit, 1, plan_events_max);
        TRY(walk(start, [&](const PlannedBatch& batch) -> Result<std::uint64_t> {
            const auto whole = static_cast<std::uint64_t>(batch.to_offset - batch.from_offset);
            const std::uint64_t taken = std::min(whole, limit - plan.events);
            if (taken == 0) return taken;
            plan.batches.push_back(batch);
            plan.batches.back().to_offset = batch.from_offset + static_cast<std::int64_t>(taken);
            plan.events += taken;
            return taken;
        }));
        plan.page = std::move(page_);
        return plan;
    }

    Result<EventPage> read_planned(const EventPlan& plan, const std::vector<std::uint64_t>& chosen) {
        EventPage page = plan.page;
        const std::uint32_t limit = std::min(query_.limit, events_max);
        std::uint64_t bytes = 0, before = 0;  // events of the batches before `batch`
        std::uint64_t gone = 0;               // since it was planned: retention was faster
        auto batch = plan.batches.begin();
        for (const std::uint64_t number : chosen) {
            CHECK(number < plan.events);
            while (number - before >= static_cast<std::uint64_t>(batch->to_offset - batch->from_offset))
                before += static_cast<std::uint64_t>(batch->to_offset - batch++->from_offset);
            const std::int64_t offset = batch->from_offset + static_cast<std::int64_t>(number - before);
            const Cursor cursor{page.next.shard, batch->index,
                                batch->ordinal + static_cast<std::uint32_t>(number - before), page.next.log};
            if (page.events.size() >= limit || (!page.events.empty() && bytes >= query_.bytes_max)) {
                page.next = cursor;
                page.scanned = number;
                page.at_end = false;
                page.at = batch->at;
                page.skipped.events = batch->skipped;  // what lies behind is the next page's to tell
                break;
            }
            const auto bound = snapshot_.bounds.find(batch->partition);
            if (bound == snapshot_.bounds.end() || offset < bound->second.start_offset) {
                ++gone;
                continue;
            }
            const record::Record* const record = TRY(first_in(batch->partition, offset, offset + 1));
            if (record == nullptr) continue;
            bytes += record->has_value ? record->value.size() : record->key.size();
            page.events.push_back({cursor, batch->partition, offset, batch->append_time_ms, std::string(record->value),
                                   !record->has_value, record->timestamp_ms, deleted_key_of(*record)});
        }
        page.skipped.events += gone;
        return page;
    }

    // The cursor before the last `count` events. They are in the journal's last file, mostly, and all files of a busy
    // stream are gigabytes: so many more are read each time as were not enough.
    Result<Cursor> before_last(std::uint64_t count, Cursor start) {
        const std::vector<log::JournalFileState>& files = snapshot_.journal.files;
        TRY(find_last_offsets(count));
        std::deque<log::JournalRecord> tail;
        std::uint64_t kept = 0;
        for (std::size_t newest = 1; kept < count; newest *= 2) {
            const LogIndex from = newest < files.size() ? files[files.size() - newest].first_index : LogIndex(0);
            auto journal = TRY(log::JournalReader::open(disk_, journal_dir_, snapshot_.journal, from));
            tail.clear();
            kept = 0;
            while (auto record = TRY(journal->next())) {
                const std::uint64_t events = events_of(*record);
                if (events == 0) continue;
                kept += events;
                tail.push_back(std::move(*record));
                while (kept - events_of(tail.front()) >= count && tail.size() > 1) {
                    kept -= events_of(tail.front());
                    tail.pop_front();
                }
            }
            if (newest >= files.size()) break;
        }
        if (tail.empty() || count == 0) {
            start.index = LogIndex(snapshot_.applied.value + 1);
            return start;
        }
        start.index = tail.front().index;
        std::uint64_t extra = kept > count ? kept - count : 0;  // events of the first entry
        for (const log::JournalBatch& batch : tail.front().batches) {
            if (batch.partition < 0) continue;
            const auto [events, offset] = events_of(batch, extra);
            start.ordinal += extra < events ? static_cast<std::uint32_t>(offset - batch.base_offset) : batch.count;
            if (extra < events) break;
            extra -= events;
        }
        return start;
    }

    // `page` has the last events by their cursors, which go through an entry partition by partition. This makes it the
    // last ones in the order of their arrival. An entry that does not tell that order stays as it is.
    Status order_by_arrival(EventPage& page) {
        if (page.events.empty()) return {};
        std::set<LogIndex> indexes;
        for (const Event& event : page.events)
            indexes.insert(event.cursor.index);
        std::vector<std::vector<PlannedBatch>> entries;
        TRY(walk({page.next.shard, page.events.front().cursor.index, 0},
                 [&](const PlannedBatch& batch) -> Result<std::uint64_t> {
                     const auto whole = static_cast<std::uint64_t>(batch.to_offset - batch.from_offset);
                     if (!indexes.contains(batch.index)) return whole;
                     if (entries.empty() || entries.back().front().index != batch.index) entries.emplace_back();
                     std::vector<PlannedBatch>& entry = entries.back();
                     if (!entry.empty() && entry.back().partition == batch.partition)
                         entry.back().to_offset = batch.to_offset;  // a partition's batches are neighbours
                     else
                         entry.push_back(batch);
                     return whole;
                 }));
        std::map<std::pair<PartitionNo, std::int64_t>, std::size_t> places;  // in the order in which the log is read
        std::vector<Event> events;                                           // the latest first
        for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry)
            TRY(add_backwards(*entry, page.events.size(), events));
        std::ranges::reverse(events);
        for (std::size_t i = 0; i < events.size(); ++i)
            places[{events[i].partition, events[i].offset}] = i;
        open_.clear();
        std::uint64_t bytes = 0;
        for (const auto& [place, i] : places) {
            const record::Record* const record = TRY(first_in(place.first, place.second, place.second + 1));
            if (record == nullptr) return {};  // it was removed meanwhile
            events[i].value = record->value;
            events[i].is_null = !record->has_value;
            events[i].deleted_key = deleted_key_of(*record);
            events[i].timestamp_ms = record->timestamp_ms;
            bytes += events[i].value.size() + events[i].deleted_key.size();
            if (bytes > query_.bytes_max) return {};
        }
        page.events = std::move(events);
        return {};
    }

  private:
    Result<Cursor> start_of_query() {
        Cursor start{query_.stream.shard, LogIndex(0), 0, query_.cursor.log};
        if (query_.last >= 0) return before_last(static_cast<std::uint64_t>(query_.last), start);
        if (query_.from == EventQuery::From::cursor) start = query_.cursor;
        if (query_.from == EventQuery::From::end) start.index = LogIndex(snapshot_.applied.value + 1);
        return start;
    }

    Result<PartitionRecords> open(PartitionNo partition, std::int64_t from) const {
        return PartitionRecords::open(disk_, apply::partition_dir(query_.shard_dir, query_.stream, partition),
                                      snapshot_.bounds.at(partition), {.from_offset = from});
    }

    // Where gaps may be among the last `count` offsets, only the log knows which are the last events.
    Status find_last_offsets(std::uint64_t count) {
        for (const auto& [partition, gaps] : snapshot_.gaps) {
            const log::ReadBound& bound = snapshot_.bounds.at(partition);
            auto back = static_cast<std::int64_t>(std::min<std::uint64_t>(count, events_max));
            if (gaps.below <= std::max(bound.start_offset, bound.end_offset - back)) continue;
            std::deque<std::int64_t>& last = last_offsets_[partition];
            for (std::int64_t from = bound.end_offset; last.size() < count && from > bound.start_offset; back *= 4) {
                from = std::max(bound.start_offset, bound.end_offset - back);
                PartitionRecords log = TRY(open(partition, from));
                last.clear();
                while (const auto* record =
                           TRY(log.first_in(last.empty() ? from : last.back() + 1, bound.end_offset))) {
                    last.push_back(record->offset);
                    if (last.size() > count) last.pop_front();
                }
            }
        }
        return {};
    }

    // How many of the last events the batch may have, and the offset of the one with this number among them.
    std::pair<std::uint64_t, std::int64_t> events_of(const log::JournalBatch& batch, std::uint64_t number) const {
        const log::OffsetRange kept = kept_offsets(batch, snapshot_);
        const auto skipped = static_cast<std::int64_t>(number);
        const auto last = last_offsets_.find(batch.partition);
        if (last == last_offsets_.end()) return {static_cast<std::uint64_t>(kept.to - kept.from), kept.from + skipped};
        const auto first = std::ranges::lower_bound(last->second, kept.from);
        const std::int64_t events = std::ranges::lower_bound(last->second, kept.to) - first;
        return {static_cast<std::uint64_t>(events), skipped < events ? first[skipped] : kept.to};
    }
    std::uint64_t events_of(const log::JournalRecord& record) const {
        std::uint64_t events = 0;
        for (const log::JournalBatch& batch : record.batches)
            events += events_of(batch, 0).first;
        return events;
    }

    // Adds the entry's events without their values, the latest first, until there are `wanted`.
    Status add_backwards(const std::vector<PlannedBatch>& entry, std::size_t wanted, std::vector<Event>& events) {
        // Of each event: its number in its batch, and Record::follows.
        std::vector<std::vector<std::pair<std::uint32_t, std::uint8_t>>> follows(entry.size());
        std::array<std::size_t, 257> followers{};  // by Record::follows
        bool has_gaps = false;                     // they break the chain
        for (std::size_t b = 0; b < entry.size(); ++b) {
            const PlannedBatch& batch = entry[b];
            std::optional<PartitionRecords> log;
            if (entry.size() > 1 || batch.from_offset < snapshot_.gaps_of(batch.partition).below)
                log = TRY(open(batch.partition, batch.from_offset));
            for (std::int64_t offset = batch.from_offset; offset < batch.to_offset; ++offset) {
                const record::Record* const record = log ? TRY(log->first_in(offset, batch.to_offset)) : nullptr;
                if (log && record == nullptr) break;
                if (log) offset = record->offset;
                follows[b].emplace_back(offset - batch.from_offset, log ? record->follows : 0);
                ++followers[follows[b].back().second];
            }
            has_gaps = has_gaps || std::ssize(follows[b]) < batch.to_offset - batch.from_offset;
        }
        if (has_gaps) followers = {};
        // The last event is the one that no other follows.
        std::size_t at = entry.size() - 1;
        for (std::size_t b = 0; b < entry.size(); ++b)
            if (followers[static_cast<std::size_t>(entry[b].partition) + 1] < follows[b].size()) at = b;
        while (events.size() < wanted) {
            if (follows[at].empty()) {
                for (std::size_t b = 0; b < entry.size(); ++b)
                    if (!follows[b].empty()) at = b;
                if (follows[at].empty()) break;
            }
            const PlannedBatch& batch = entry[at];
            const int before = has_gaps ? -1 : follows[at].back().second - 1;
            const std::uint32_t number = follows[at].back().first;
            follows[at].pop_back();
            const Cursor cursor{query_.stream.shard, batch.index, batch.ordinal + number};
            events.push_back({cursor, batch.partition, batch.from_offset + number, batch.append_time_ms, {}});
            const auto next = std::ranges::find(entry, before, &PlannedBatch::partition);
            if (next != entry.end()) at = static_cast<std::size_t>(next - entry.begin());
        }
        return {};
    }

    // Batch by batch from `start` on. `take` answers how many of a batch's events it took; fewer than all end the
    // walk. Sets where the page ends, and what retention took.
    template <class Take>
    Status walk(Cursor start, Take take) {
        const bool continues = query_.from == EventQuery::From::cursor;
        page_.applied = snapshot_.applied;
        page_.next = start;
        if (continues) note_lost_journal(start);
        if (query_.from == EventQuery::From::append_time) start.index = first_file_of_time(query_.append_time_ms);
        auto journal = TRY(log::JournalReader::open(disk_, journal_dir_, snapshot_.journal, start.index,
                                                    continues ? query_.at : log::JournalPlace{}));
        std::uint32_t records = 0;
        while (true) {
            page_.at = journal->place();
            if (++records > records_max && query_.last < 0) return {};
            const auto record = TRY(journal->next());
            if (!record) break;
            if (query_.from == EventQuery::From::append_time && record->append_time_ms < query_.append_time_ms)
                continue;
            const std::uint32_t skip = record->index == start.index ? start.ordinal : 0;
            if (!TRY(walk_record(*record, skip, continues, take))) return {};
            page_.next.index = LogIndex(record->index.value + 1);
            page_.next.ordinal = 0;
        }
        // Everything that the index holds was read: what comes next is of a later entry. A cursor from a node that is
        // further stays where it is.
        page_.at_end = true;
        if (page_.next.index <= snapshot_.applied) {
            page_.next.index = LogIndex(snapshot_.applied.value + 1);
            page_.next.ordinal = 0;
        }
        return {};
    }

    // False: the walk ends in this record, and page_.next says where.
    template <class Take>
    Result<bool> walk_record(const log::JournalRecord& record, std::uint32_t skip, bool continues, Take& take) {
        std::uint32_t ordinal = 0;
        for (const log::JournalBatch& batch : record.batches) {
            if (batch.partition < 0) continue;
            const std::uint32_t skipped = std::min(skip, batch.count);
            skip -= skipped;
            PlannedBatch planned{record.index,
                                 record.append_time_ms,
                                 batch.partition,
                                 batch.base_offset + skipped,
                                 batch.base_offset + batch.count,
                                 ordinal + skipped,
                                 page_.at};
            ordinal += batch.count;
            if (batch.base_offset == 0 && untold_.erase(batch.partition) > 0)
                page_.skipped.uncounted = !untold_.empty();
            const auto bound = snapshot_.bounds.find(batch.partition);
            if (bound == snapshot_.bounds.end()) continue;
            const std::int64_t start =
                std::min(std::max(planned.from_offset, bound->second.start_offset), planned.to_offset);
            const auto gone = static_cast<std::uint32_t>(start - planned.from_offset);
            if (continues) page_.skipped.events += gone;
            planned.from_offset = start;
            planned.ordinal += gone;
            planned.skipped = page_.skipped.events;
            planned.to_offset = std::min(planned.to_offset, bound->second.end_offset);
            if (planned.from_offset >= planned.to_offset) continue;
            const std::uint64_t taken = TRY(take(planned));
            page_.scanned += taken;
            if (taken == static_cast<std::uint64_t>(planned.to_offset - planned.from_offset)) continue;
            page_.next.index = record.index;
            page_.next.ordinal = planned.ordinal + static_cast<std::uint32_t>(taken);
            return false;
        }
        return true;
    }

    // The journal may have gone with the events. Then nobody can say how many there were, nor whether there were any:
    // unless the walk comes to a partition's very first event.
    void note_lost_journal(const Cursor& start) {
        if (!snapshot_.has_expired || start.index > snapshot_.journal.last_index) return;
        const auto first = snapshot_.journal.first_index();
        if (first && *first <= start.index) return;
        for (const auto& [partition, bound] : snapshot_.bounds)
            if (bound.start_offset > 0) untold_.insert(partition);
        page_.skipped.uncounted = !untold_.empty();
    }

    // Append times ascend: records of files before this index are all older.
    LogIndex first_file_of_time(std::int64_t append_ms) const {
        for (const log::JournalFileState& file : snapshot_.journal.files)
            if (file.last_append_ms >= append_ms) return file.first_index;
        return LogIndex(snapshot_.applied.value + 1);
    }

    // As PartitionRecords::first_in().
    Result<const record::Record*> first_in(PartitionNo partition, std::int64_t from, std::int64_t to) {
        if (!gap_ends_.empty() && to <= gap_ends_[partition]) return static_cast<const record::Record*>(nullptr);
        auto log = open_.find(partition);
        if (log == open_.end()) {
            if (open_.size() >= open_partitions_max) open_.clear();
            log = open_.emplace(partition, TRY(open(partition, from))).first;
        }
        const record::Record* const found = TRY(log->second.first_in(from, to));
        if (found == nullptr) gap_ends_[partition] = log->second.gap_end();
        return found;
    }

    os::Disk& disk_;
    const EventQuery& query_;
    const PageSnapshot& snapshot_;
    const std::string journal_dir_;
    EventPage page_;
    std::set<PartitionNo> untold_;  // retention cut them, and the journal may have lost what it knew of it
    std::map<PartitionNo, PartitionRecords> open_;
    std::map<PartitionNo, std::int64_t> gap_ends_;  // so that a long gap does not open its partition again and again
    std::map<PartitionNo, std::deque<std::int64_t>> last_offsets_;
};

Result<PageSnapshot> snapshot_of(store::Reader& reader, const EventQuery& query) {
    if (query.from == EventQuery::From::cursor && query.cursor.shard != query.stream.shard) {
        return make_error(Errc::invalid_argument, "the cursor belongs to shard ", query.cursor.shard.value,
                          ", but the stream to shard ", query.stream.shard.value);
    }
    return in_snapshot(reader, [&]() -> Result<PageSnapshot> {
        PageSnapshot snapshot{TRY(read_log_snapshot(reader, query.stream))};
        if (std::ranges::any_of(snapshot.bounds, [](const auto& one) { return one.second.start_offset > 0; }))
            snapshot.has_expired =
                TRY(select_rows(reader, apply::nothing_expired_query, {id_value(query.stream)})).empty();
        return snapshot;
    });
}

// A run of digits up to `mark` (or the end), as a number.
template <class T>
bool take_number(std::string_view& text, char mark, T& out) {
    const std::size_t end = mark == '\0' ? text.size() : text.find(mark);
    const std::optional<T> number = end == std::string_view::npos ? std::nullopt : number_from<T>(text.substr(0, end));
    if (!number) return false;
    out = *number;
    text.remove_prefix(mark == '\0' ? end : end + 1);
    return true;
}

}  // namespace

std::string Cursor::index_text() const {
    return concat(shard.value, log == 0 ? "" : concat(".", log), ":", index.value);
}

std::string Cursor::text() const {
    return concat(index_text(), ":", ordinal);
}

Result<Cursor> Cursor::parse(std::string_view text) {
    Cursor cursor;
    const bool has_log = text.find('.') < text.find(':');
    if (!take_number(text, has_log ? '.' : ':', cursor.shard.value) ||
        (has_log && !take_number(text, ':', cursor.log)) || !take_number(text, ':', cursor.index.value) ||
        !take_number(text, '\0', cursor.ordinal)) {
        return Error{Errc::invalid_argument, "a cursor is shard:index:ordinal, as `next` gave it"};
    }
    return cursor;
}

Result<std::unique_ptr<EventReader>> EventReader::open(os::Disk& disk, const std::string& shard_dir) {
    return std::make_unique<EventReader>(disk, TRY(open_view_db(shard_dir)));
}

Result<EventPage> EventReader::read(const EventQuery& query) {
    const PageSnapshot snapshot = TRY(snapshot_of(*reader_, query));
    EventPage page = TRY(PageReader(disk_, query, snapshot).read());
    if (query.last >= 0 && page.at_end) TRY(PageReader(disk_, query, snapshot).order_by_arrival(page));
    return page;
}

Result<EventPlan> EventReader::plan(const EventQuery& query) {
    const PageSnapshot snapshot = TRY(snapshot_of(*reader_, query));
    return PageReader(disk_, query, snapshot).plan();
}

Result<EventPage> EventReader::read_planned(const EventQuery& query, const EventPlan& plan,
                                            const std::vector<std::uint64_t>& chosen) {
    const PageSnapshot snapshot = TRY(snapshot_of(*reader_, query));
    return PageReader(disk_, query, snapshot).read_planned(plan, chosen);
}

Result<EventPage> read_events(os::Disk& disk, const EventQuery& query) {
    return TRY(EventReader::open(disk, query.shard_dir))->read(query);
}

Result<PlacedEvent> read_event(os::Disk& disk, const EventPlace& place, std::uint64_t bytes_max) {
    const auto reader = TRY(open_view_db(place.shard_dir));
    const LogSnapshot snapshot = TRY(in_snapshot(*reader, [&] { return read_log_snapshot(*reader, place.stream); }));
    const std::string name = concat(place.partition, ":", place.offset);
    const auto bound = snapshot.bounds.find(place.partition);
    if (bound == snapshot.bounds.end() || place.offset >= bound->second.end_offset)
        return make_error(Errc::not_found, "there is no event ", name, " yet");
    if (place.offset < bound->second.start_offset)
        return make_error(Errc::not_found, "event ", name, " is not stored: its partition starts at offset ",
                          bound->second.start_offset);
    const std::string partition = apply::partition_dir(place.shard_dir, place.stream, place.partition);
    auto records = TRY(PartitionRecords::open(disk, partition, bound->second, {.from_offset = place.offset}));
    const record::Record* const record = TRY(records.first_in(place.offset, place.offset + 1));
    if (record == nullptr)
        return make_error(Errc::not_found, "event ", name,
                          " was deleted or removed by compaction, or its offset was never used");
    const std::string_view value = record->value;
    const std::string journal = journal_dir(place.shard_dir, place.stream);
    auto times = TRY(AppendTimes::open(disk, journal, snapshot.journal, place.partition, place.offset));
    return PlacedEvent{TRY(times.at(place.offset)), value.size(), std::string(value.substr(0, bytes_max))};
}

}  // namespace weir::query

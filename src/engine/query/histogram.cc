#include "query/histogram.h"

#include "base/check.h"
#include "definitions/tables.h"
#include "query/log_snapshot.h"
#include "query/partition_reads.h"
#include "query/view_db.h"

#include <algorithm>
#include <map>
#include <utility>

namespace weir::query {
namespace {

constexpr std::size_t places_max = 256;              // of a journal that is not read whole; a block of 256 KiB each
constexpr std::uint32_t records_a_place = 1024;      // looked at until every partition was met
constexpr std::uint32_t front_records_max = 65'536;  // likewise, at the journal's front

std::uint64_t events_between(std::int64_t from_offset, std::int64_t to_offset) {
    return to_offset > from_offset ? static_cast<std::uint64_t>(to_offset - from_offset) : 0;
}

class Counting {
  public:
    Counting(os::Disk& disk, const HistogramQuery& query, const LogSnapshot& snapshot)
        : disk_(disk),
          query_(query),
          snapshot_(snapshot),
          files_(snapshot.journal.files),
          dir_(journal_dir(query.shard_dir, query.stream)) {}

    Result<Histogram> count() {
        TRY(set_range());
        out_.applied = snapshot_.applied;
        const std::int64_t span = out_.to_ms - out_.from_ms;
        if (span <= 0) {
            out_.to_ms = out_.from_ms;
            return std::move(out_);
        }
        out_.bucket_ms = (span - 1) / query_.buckets + 1;
        out_.events.resize(static_cast<std::size_t>((span - 1) / out_.bucket_ms + 1));
        // Append times ascend from file to file.
        const auto first =
            std::ranges::find_if(files_, [&](const auto& f) { return f.last_append_ms >= out_.from_ms; });
        const auto end =
            std::find_if(first, files_.end(), [&](const auto& f) { return f.first_append_ms >= out_.to_ms; });
        std::uint64_t bytes = 0;
        for (auto file = first; file != end; ++file)
            bytes += file->bytes;
        TRY(bytes <= query_.read_bytes_max ? count_records(first, end) : count_places(first, end));
        TRY(count_untimed());
        return std::move(out_);
    }

  private:
    using File = std::vector<log::JournalFileState>::const_iterator;

    // Calls `take` with the records from `file` to the journal's end, until it answers false.
    template <class Take>
    Status read_from(File file, Take take) {
        if (file == files_.end()) return {};
        auto reader = TRY(log::JournalReader::open(disk_, dir_, snapshot_.journal, file->first_index));
        while (true) {
            // Without TRY: g++ 12 takes the moved optional for uninitialised.
            auto record = reader->next();
            if (!record) return std::move(record).error();
            if (!record.value() || !take(*record.value())) return {};
        }
    }

    // Where each partition begins from `file` on, as far as so many records tell.
    Result<std::map<PartitionNo, std::int64_t>> first_offsets(File file, std::uint32_t records_left) {
        std::map<PartitionNo, std::int64_t> met;
        TRY(read_from(file, [&](const log::JournalRecord& record) {
            for (const log::JournalBatch& batch : record.batches)
                if (snapshot_.bounds.contains(batch.partition)) met.try_emplace(batch.partition, batch.base_offset);
            return met.size() < snapshot_.bounds.size() && --records_left > 0;
        }));
        return met;
    }

    bool has_offsets(const log::JournalRecord& record) const {
        return std::ranges::any_of(record.batches, [this](const log::JournalBatch& batch) {
            const log::OffsetRange kept = kept_offsets(batch, snapshot_);
            return kept.from < kept.to;
        });
    }

    // The first and the last event are looked for where they are not asked for: files begin and end with ticks, and
    // with what retention took, too.
    Status set_range() {
        std::optional<std::int64_t> first, last;
        if (!query_.from_ms) {
            TRY(read_from(files_.begin(), [&](const log::JournalRecord& record) {
                if (has_offsets(record)) first = record.append_time_ms;
                return !first;
            }));
        }
        if (!query_.to_ms) {
            for (File file = files_.end(); file != files_.begin() && !last;) {
                const File behind = file--;
                TRY(read_from(file, [&](const log::JournalRecord& record) {
                    if (behind != files_.end() && record.index >= behind->first_index) return false;
                    if (has_offsets(record)) last = record.append_time_ms;
                    return true;
                }));
            }
        }
        const std::int64_t to = query_.to_ms ? *query_.to_ms : (last ? *last + 1 : query_.from_ms.value_or(0));
        out_.from_ms = query_.from_ms ? *query_.from_ms : std::min(first.value_or(to), to);
        out_.to_ms = to;
        return {};
    }

    void add(std::int64_t append_ms, std::uint64_t events) {
        if (append_ms < out_.from_ms || append_ms >= out_.to_ms) return;
        out_.events[static_cast<std::size_t>((append_ms - out_.from_ms) / out_.bucket_ms)] += events;
    }

    Status count_records(File first, File end) {
        if (first == end) return {};
        std::int64_t among_gaps = 0;
        for (const auto& [partition, gaps] : snapshot_.gaps)
            if (gaps.count > 0) among_gaps += gaps.below - snapshot_.bounds.at(partition).start_offset - gaps.count;
        out_.exact = among_gaps <= query_.read_events_max;
        Status counted;
        TRY(read_from(first, [&](const log::JournalRecord& record) {
            if (record.append_time_ms >= out_.to_ms) return false;
            for (const log::JournalBatch& batch : record.batches)
                if (counted && record.append_time_ms >= out_.from_ms)
                    counted = count_batch(batch, record.append_time_ms);
            return counted.has_value();
        }));
        return counted;
    }

    Status count_batch(const log::JournalBatch& batch, std::int64_t append_ms) {
        log::OffsetRange kept = kept_offsets(batch, snapshot_);
        const Gaps gaps = snapshot_.gaps_of(batch.partition);
        if (!out_.exact || gaps.count == 0 || kept.from >= gaps.below) {
            add(append_ms, events_between(kept.from, kept.to));
            return {};
        }
        auto log = logs_.find(batch.partition);
        if (log == logs_.end()) {
            const std::string dir = apply::partition_dir(query_.shard_dir, query_.stream, batch.partition);
            const log::ReadRange range{.from_offset = kept.from, .block_bytes = 64 * limits::kib};
            auto opened = TRY(PartitionRecords::open(disk_, dir, snapshot_.bounds.at(batch.partition), range));
            log = logs_.emplace(batch.partition, std::move(opened)).first;
        }
        while (const record::Record* record = TRY(log->second.first_in(kept.from, kept.to))) {
            add(append_ms, 1);
            kept.from = record->offset + 1;
        }
        return {};
    }

    // Where a partition stood at an append time, at some places of the journal; between two of them its events are
    // taken to have come evenly.
    Status count_places(File first, File end) {
        out_.exact = false;
        struct Place {
            std::int64_t at_ms = 0, offset = 0;
        };
        std::map<PartitionNo, std::vector<Place>> places;
        const auto files = static_cast<std::size_t>(files_.end() - first);
        const auto wanted = static_cast<std::size_t>(end - first) + 1;  // the file behind says where the last one ends
        const std::size_t step = (wanted - 1) / places_max + 1;
        std::int64_t before_ms = first->first_append_ms;
        const auto note_gap = [&](std::int64_t at_ms) {
            out_.granularity_ms = std::max(out_.granularity_ms, at_ms - std::exchange(before_ms, at_ms));
        };
        for (std::size_t i = 0; i < std::min(files, wanted + step - 1); i += step) {
            const File file = first + static_cast<std::ptrdiff_t>(i);
            note_gap(file->first_append_ms);
            for (const auto& [partition, offset] : TRY(first_offsets(file, records_a_place)))
                places[partition].push_back({file->first_append_ms, offset});
        }
        const bool to_the_end = end == files_.end() || (wanted + step - 1) >= files;
        if (to_the_end) note_gap(files_.back().last_append_ms + 1);
        for (const auto& [partition, bound] : snapshot_.bounds) {
            std::vector<Place>& at = places[partition];
            if (to_the_end) at.push_back({files_.back().last_append_ms + 1, bound.end_offset});
            for (std::size_t i = 0; i + 1 < at.size(); ++i)
                spread(std::max(at[i].offset, bound.start_offset), std::max(at[i + 1].offset, bound.start_offset),
                       at[i].at_ms, at[i + 1].at_ms);
        }
        return {};
    }

    void spread(std::int64_t from_offset, std::int64_t to_offset, std::int64_t from_ms, std::int64_t to_ms) {
        const std::uint64_t events = events_between(from_offset, to_offset);
        if (events == 0) return;
        if (to_ms <= from_ms) return add(from_ms, events);
        // Events that came before `ms`, so that what is rounded away in one bucket is in the next.
        const auto before = [&](std::int64_t ms) {
            const double part =
                static_cast<double>(std::clamp(ms, from_ms, to_ms) - from_ms) / static_cast<double>(to_ms - from_ms);
            return static_cast<std::uint64_t>(part * static_cast<double>(events));
        };
        const std::int64_t first = (std::max(from_ms, out_.from_ms) - out_.from_ms) / out_.bucket_ms;
        for (std::int64_t i = first, begin = out_.from_ms + first * out_.bucket_ms; begin < std::min(to_ms, out_.to_ms);
             ++i, begin += out_.bucket_ms) {
            const std::int64_t end = std::min(begin + out_.bucket_ms, out_.to_ms);
            out_.events[static_cast<std::size_t>(i)] += before(end) - before(begin);
        }
    }

    // Retention cuts whole files, of segments and of the journal each by its own ends.
    Status count_untimed() {
        const bool reaches_back = !query_.from_ms || files_.empty() || *query_.from_ms < files_.front().first_append_ms;
        if (!reaches_back) return {};
        for (const auto& [partition, begin] : TRY(first_offsets(files_.begin(), front_records_max)))
            out_.untimed += events_between(snapshot_.bounds.at(partition).start_offset, begin);
        if (out_.untimed > 0) out_.exact = false;
        return {};
    }

    os::Disk& disk_;
    const HistogramQuery& query_;
    const LogSnapshot& snapshot_;
    const std::vector<log::JournalFileState>& files_;
    const std::string dir_;
    std::map<PartitionNo, PartitionRecords> logs_;
    Histogram out_;
};

}  // namespace

Result<Histogram> read_histogram(os::Disk& disk, const HistogramQuery& query) {
    CHECK(query.buckets > 0);
    const auto reader = TRY(open_view_db(query.shard_dir));
    const LogSnapshot snapshot = TRY(in_snapshot(*reader, [&] { return read_log_snapshot(*reader, query.stream); }));
    return Counting(disk, query, snapshot).count();
}

}  // namespace weir::query

#include "log/rewrite.h"

#include "base/check.h"
#include "base/reason.h"
#include "log/detail/folder.h"
#include "log/detail/outdated_records.h"
#include "log/hidden_records.h"
#include "log/segment_file.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

namespace weir::log {
namespace {

// Holds each batch back until the next one comes, because gaps may extend it. Once the disk has no room, it gives back
// what it took and only counts, so that the caller learns how much room to wait for.
class RewrittenFile {
  public:
    RewrittenFile(os::Disk& disk, os::File& file, const std::string& dir, const RewriteOptions& options)
        : disk_(disk), file_(file), dir_(dir), options_(options) {}

    // `kept` is what is left of `batch`, with its records' times.
    Status add(const record::BatchView& batch, std::string kept, std::int64_t min_ms, std::int64_t max_ms) {
        const std::int64_t from = batch.header.base_offset, to = batch.next_offset();
        if (kept.empty() && !held_.empty() && to - held_from_ <= INT32_MAX) {
            extended_to_ = to;
            return {};
        }
        TRY(release(limits::mib));
        held_ = kept.empty() ? record::empty_batch(from, to, batch.header.leader_epoch) : std::move(kept);
        held_from_ = from;
        if (range_.position == bytes_) range_.base_offset = from;
        range_.min_time_ms = std::min(range_.min_time_ms, min_ms);
        range_.max_time_ms = std::max(range_.max_time_ms, max_ms);
        bytes_ += held_.size();
        if (bytes_ - range_.position >= options_.index_interval) close_index_range(range_, bytes_, index_);
        return {};
    }

    // Returns the index.
    Result<std::string> finish() {
        TRY(release(0));
        close_index_range(range_, bytes_, index_);
        if (!fits_) return make_error(Errc::disk_full, "the disk has no room to rewrite a segment of ", dir_);
        TRY(file_.sync());
        return std::move(index_);
    }
    std::uint64_t bytes() const { return bytes_; }
    std::uint64_t missing_room() const { return fits_ ? 0 : bytes_ + index_.size(); }

  private:
    Status release(std::size_t written_bytes_min) {
        if (extended_to_ > 0) record::extend_batch(held_, std::exchange(extended_to_, 0));
        unwritten_ += held_;
        if (unwritten_.size() < written_bytes_min) return {};
        if (fits_ && TRY(disk_.free_bytes(dir_)) < options_.free_bytes_min + unwritten_.size()) {
            fits_ = false;
            TRY(file_.truncate(0));
        }
        if (fits_) {
            TRY(detail::write_bytes(file_, bytes_ - unwritten_.size(), unwritten_));
            file_.write_behind(bytes_ - unwritten_.size(), unwritten_.size());
        }
        unwritten_.clear();
        return {};
    }

    os::Disk& disk_;
    os::File& file_;
    const std::string& dir_;
    const RewriteOptions& options_;
    std::string held_, unwritten_, index_;
    std::int64_t held_from_ = 0, extended_to_ = 0;
    std::uint64_t bytes_ = 0;  // with those that are not written yet
    bool fits_ = true;
    OpenIndexRange range_;
};

// Tells of ascending batches of a partition whether any of their records is left.
class LeftBatches {
  public:
    Result<bool> has(os::Disk& disk, const PartitionFiles& of, const JournalBatch& batch) {
        if (batch.base_offset + batch.count <= of.bound.start_offset) return false;
        const ReadRange range{.aside = true, .block_bytes = 64 * limits::kib, .reports_damage = false};
        if (!reader_) reader_ = TRY(PartitionReader::open(disk, of.dir, of.bound, range, true));
        while (base_offset_ < batch.base_offset) {
            const auto bytes = TRY(reader_->next());
            base_offset_ = INT64_MAX;
            if (!bytes) break;
            const record::BatchHeader header = TRY(record::read_batch(*bytes)).header;
            base_offset_ = header.count > 0 ? std::int64_t{header.base_offset} : -1;
        }
        return base_offset_ < batch.base_offset + batch.count;
    }

  private:
    std::unique_ptr<PartitionReader> reader_;
    std::int64_t base_offset_ = -1;  // of the next batch that has records
};

class JournalThinner {
  public:
    JournalThinner(os::Disk& disk, const std::vector<PartitionFiles>& partitions, Journal& out)
        : disk_(disk), partitions_(partitions), out_(out), left_(partitions.size()), last_(partitions.size()) {}

    Status write(const std::string& dir, const JournalState& state, const Rewrite::GoOn& go_on) {
        for (const bool writes : {false, true}) {
            const auto records = TRY(JournalReader::open(disk_, dir, state, LogIndex(0)));
            for (std::uint64_t count = 1;; count++) {
                const auto next = records->next();  // without TRY: g++ 12 takes the moved optional for uninitialised
                if (!next) return next.error();
                const std::optional<JournalRecord>& record = next.value();
                if (!record) break;
                TRY(go_on());
                TRY(writes ? add(*record) : note(*record, dir));
                if (count % flushed_records == 0) TRY(out_.flush());
            }
        }
        TRY(end_run());
        TRY(out_.flush());
        return out_.sync();
    }

  private:
    static constexpr std::uint64_t flushed_records = 4096, run_offsets_max = 1 << 20;

    Status note(const JournalRecord& record, const std::string& dir) {
        for (const JournalBatch& batch : record.batches) {
            if (batch.partition >= std::ssize(last_))
                return with_reason(Reason::bad_file,
                                   make_error(Errc::corrupt, dir, " names partition ", batch.partition), dir);
            if (batch.partition >= 0) last_[static_cast<std::size_t>(batch.partition)] = record.index;
        }
        return {};
    }

    Status add(const JournalRecord& record) {
        bool stays = record.kind != JournalKind::data;
        std::uint64_t offsets = 0;
        for (const JournalBatch& batch : record.batches) {
            if (batch.partition < 0) continue;
            const auto p = static_cast<std::size_t>(batch.partition);
            stays = stays || last_[p] == record.index || TRY(left_[p].has(disk_, partitions_[p], batch));
            offsets += batch.count;
        }
        if (stays || run_offsets_ + offsets > run_offsets_max) TRY(end_run());
        if (stays) return out_.append(record);
        run_ = {record.index, record.append_time_ms, record.definition_version, record.kind, std::move(run_.batches)};
        run_offsets_ += offsets;
        for (const JournalBatch& batch : record.batches) {
            const auto same = std::ranges::find(run_.batches, batch.partition, &JournalBatch::partition);
            if (same != run_.batches.end())
                same->count += batch.count;
            else if (batch.partition >= 0)
                run_.batches.push_back(batch);
        }
        return {};
    }

    Status end_run() {
        run_offsets_ = 0;
        const JournalRecord run = std::exchange(run_, {});
        return run.batches.empty() ? Status() : out_.append(run);
    }

    os::Disk& disk_;
    const std::vector<PartitionFiles>& partitions_;
    Journal& out_;
    std::vector<LeftBatches> left_;  // by partition
    std::vector<LogIndex> last_;     // likewise
    JournalRecord run_;
    std::uint64_t run_offsets_ = 0;
};

}  // namespace

Result<JournalState> thin_journal(os::Disk& disk, const std::string& dir, JournalState state,
                                  const std::vector<PartitionFiles>& partitions, const Rewrite::GoOn& go_on) {
    std::erase_if(state.files, [&](const JournalFileState& file) { return file.first_index > state.sealed_through; });
    const auto out = Journal::begin(disk, dir, {}, {.generation = state.sealed_through.value});
    const Status written = JournalThinner(disk, partitions, *out).write(dir, state, go_on);
    state.files = out->state().files;
    if (written) return state;
    for (const JournalFileState& file : state.files)
        (void)disk.remove(journal_path(dir, file));
    return written.error();
}

namespace {

std::vector<OffsetRange> joined_ranges(std::vector<OffsetRange> ranges) {
    std::ranges::sort(ranges, {}, &OffsetRange::from);
    std::vector<OffsetRange> joined;
    for (const OffsetRange& range : ranges) {
        if (joined.empty() || joined.back().to < range.from) joined.push_back(range);
        joined.back().to = std::max(joined.back().to, range.to);
    }
    return joined;
}

}  // namespace

Rewrite::Rewrite(std::string dir, PartitionState state, RewriteOptions options)
    : dir_(std::move(dir)), state_(std::move(state)), options_(std::move(options)) {
    CHECK(!state_.rewrites.waiting.empty());
    const Removal& first = state_.rewrites.waiting.front();
    std::vector<OffsetRange> ranges;
    for (const Removal& one : state_.rewrites.waiting) {
        if (one.is_compaction() != first.is_compaction()) break;
        removal_ = {one.number, first.index, {}, one.compacted_below, one.tombstones_below};
        ranges.insert(ranges.end(), one.offsets.begin(), one.offsets.end());
    }
    removal_.offsets = joined_ranges(std::move(ranges));
    const std::int64_t below = first.is_compaction() ? removal_.compacted_below : state_.rewrites.sealed_below;
    while (end_ < state_.segments.size() && state_.segments[end_].base_offset < below)
        end_++;
}

Status Rewrite::read(os::Disk& disk, std::size_t segment, const GoOn& go_on, const OnBatch& on_batch) const {
    ReadBound bound = segment_bound(state_, segment);
    bound.start_offset = bound.last_segment;
    const auto batches = TRY(PartitionReader::open(disk, dir_, bound, {.aside = true, .reports_damage = false}, true));
    while (const auto bytes = TRY(batches->next())) {
        TRY(go_on());
        TRY(on_batch(TRY(record::read_batch(*bytes))));
    }
    return {};
}

Status Rewrite::find_outdated(os::Disk& disk, const GoOn& go_on) {
    const std::int64_t offsets = end_ == 0 ? 0 : state_.end_of(end_ - 1) - state_.segments[0].base_offset;
    detail::OutdatedRecords keys(disk, dir_, options_, static_cast<std::size_t>(offsets), outdated_);
    first_records_ = {0};
    for (std::size_t segment = 0; segment < end_; segment++) {
        TRY(read(disk, segment, go_on, [&](const record::BatchView& batch) -> Status {
            auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
            for (record::Record one; TRY(records.next(one));) {
                const bool is_compacted = one.has_key && one.offset < removal_.compacted_below;
                outdated_.push_back(is_compacted && !one.has_value && one.offset < removal_.tombstones_below);
                if (is_compacted) TRY(keys.add(one.key, outdated_.size() - 1));
            }
            return {};
        }));
        first_records_.push_back(outdated_.size());
    }
    return keys.finish(go_on);
}

// Also finds those below the log's start, which the first segment may still have.
Status Rewrite::find_hidden(os::Disk& disk, const GoOn& go_on) {
    const HiddenRecords::Test is_hidden = options_.hidden->make_test();
    std::vector<OffsetRange> ranges = removal_.offsets;
    const auto look = [&](const record::BatchView& batch) -> Status {
        auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
        for (record::Record one; TRY(records.next(one));)
            if (is_hidden(one)) ranges.push_back({one.offset, one.offset + 1});
        return {};
    };
    for (std::size_t segment = 0; segment < end_ && state_.segments[segment].base_offset < options_.hidden->below;
         segment++)
        TRY(read(disk, segment, go_on, look));
    removal_.offsets = joined_ranges(std::move(ranges));
    return {};
}

bool Rewrite::is_removed(std::int64_t from, std::int64_t to) const {
    const auto range = std::ranges::upper_bound(removal_.offsets, from, {}, &OffsetRange::to);
    return range != removal_.offsets.end() && range->from < to;
}

bool Rewrite::loses_records(std::size_t segment) const {
    if (state_.segments[segment].generation >= removal_.number) return false;  // it was done before a restart
    if (!removal_.is_compaction()) return is_removed(state_.segments[segment].base_offset, state_.end_of(segment));
    for (std::size_t number = first_records_[segment]; number < first_records_[segment + 1]; number++)
        if (outdated_[number]) return true;
    return false;
}

// The segments from `first` up to `end` become one. Records below the log's start go as well.
Result<SegmentState> Rewrite::write(os::Disk& disk, std::size_t first, std::size_t end, const GoOn& go_on) {
    SegmentState made;
    made.base_offset = state_.segments[first].base_offset;
    made.end_offset = state_.end_of(end - 1);
    made.generation = removal_.number;
    made.first_append_ms = state_.segments[first].first_append_ms;
    made.last_append_ms = state_.segments[end - 1].last_append_ms;
    const std::string scratch = concat(dir_, "/", detail::rewrite_scratch_name);
    const auto file = TRY(disk.open(scratch, os::OpenMode::create_new));
    RewrittenFile out(disk, *file, dir_, options_);
    std::size_t number = removal_.is_compaction() ? first_records_[first] : 0;
    const auto copy = [&](const record::BatchView& batch) -> Status {
        std::int64_t min_ms = INT64_MAX, max_ms = INT64_MIN;
        std::string kept = TRY(record::filter_batch(batch, [&](const record::Record& one) {
            const bool goes = removal_.is_compaction() ? outdated_[number++] : is_removed(one.offset, one.offset + 1);
            if (goes || one.offset < state_.start_offset) return false;
            min_ms = std::min(min_ms, one.timestamp_ms);
            max_ms = std::max(max_ms, one.timestamp_ms);
            made.records++;
            return true;
        }));
        made.min_time_ms = std::min(made.min_time_ms, min_ms);
        made.max_time_ms = std::max(made.max_time_ms, max_ms);
        made.saved_bytes += record::saved_bytes_of(kept);
        return out.add(batch, std::move(kept), min_ms, max_ms);
    };
    for (std::size_t segment = first; segment < end; segment++)
        TRY(read(disk, segment, go_on, copy));
    Result<std::string> finished = out.finish();
    if (!finished) room_wanted_ = out.missing_room();
    const std::string index = TRY(std::move(finished));
    made.log_bytes = out.bytes();
    made.index_bytes = index.size();
    const auto index_file = TRY(disk.open(index_path(dir_, made.name()), os::OpenMode::create));
    Status done = detail::write_bytes(*index_file, 0, index);
    if (done) done = index_file->sync();
    if (done) done = disk.rename(scratch, segment_path(dir_, made.name()));
    if (!done) (void)disk.remove(index_path(dir_, made.name()));
    TRY(std::move(done));
    return made;
}

Result<std::vector<SegmentState>> Rewrite::step(os::Disk& disk, const GoOn& go_on) {
    if (removal_.is_compaction() && first_records_.empty()) {
        Status found = find_outdated(disk, go_on);
        if (!found && found.error().code == Errc::disk_full)
            room_wanted_ = outdated_.size() * detail::OutdatedRecords::record_bytes;
        TRY(std::move(found));
    }
    if (options_.hidden != nullptr && !removal_.is_compaction() && !std::exchange(has_found_hidden_, true))
        TRY(find_hidden(disk, go_on));
    const auto stated_of = [this](std::size_t segment) {
        return std::ranges::upper_bound(state_.rewrites.stated, state_.segments[segment].base_offset, {},
                                        &SegmentState::base_offset);
    };
    std::vector<SegmentState> made;
    Status done;
    for (std::uint64_t replaced_bytes = 0; done && next_ < end_ && replaced_bytes < options_.step_bytes;) {
        const std::size_t first = next_++;
        while (next_ < end_ && stated_of(next_) == stated_of(first))
            next_++;
        if (next_ == first + 1 && !loses_records(first)) continue;
        for (std::size_t segment = first; segment < next_; segment++)
            replaced_bytes += state_.segments[segment].plain_bytes();
        if (const Result<SegmentState> written = write(disk, first, next_, go_on))
            made.push_back(written.value());
        else
            done = written.error();
    }
    if (done && !made.empty()) done = disk.sync_dir(dir_);
    if (done) return made;
    // Nothing else would remove these before the next start, and they hold what later removals take out.
    (void)disk.remove(concat(dir_, "/", detail::rewrite_scratch_name));
    for (const SegmentState& segment : made) {
        (void)remove_log_file(disk, segment_path(dir_, segment.name()));
        (void)disk.remove(index_path(dir_, segment.name()));
    }
    return done.error();
}

}  // namespace weir::log

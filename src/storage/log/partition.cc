// Writing and reading of a partition's segments; the formats stand in partition.h.
#include "log/partition.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/message.h"
#include "base/reason.h"
#include "log/detail/folder.h"
#include "log/hidden_records.h"
#include "log/segment_file.h"
#include "record/batch.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <set>
#include <utility>

namespace weir::log {
namespace {

constexpr std::uint8_t partition_state_version = 1, rewritten_state_version = 2;  // the second needs format 4
constexpr std::uint8_t saved_bytes_flag = 0x10;  // in either version: the segments' saved_bytes follow. Needs format 6
constexpr std::uint8_t appended_gaps_flag = 0x40;  // format 7
// Blocks grow from the first size to the second, so that a look-up of one batch does not read a whole block.
constexpr std::size_t first_block_bytes = 64 * limits::kib;
constexpr std::size_t read_padding_bytes = 64;

struct IndexEntry {
    lei64 base_offset;
    le64 position;
    lei64 min_time_ms;
    lei64 max_time_ms;
    le32 bytes;
    le32 crc;

    std::uint32_t computed_crc() const { return crc32c(0, bytes_of(*this).substr(0, 36)); }
};
static_assert(sizeof(IndexEntry) == 40);
// An entry's range ends with the batch that takes it over the interval, so it fits its 32 bits.
constexpr std::uint32_t index_interval_max = 64 * limits::mib;
static_assert(limits::batch_bytes_max + index_interval_max < UINT32_MAX / 2);

// A build that stopped can seal a segment between two checkpoints of one index. If a crash leads back to the first, the
// last segment may be compressed, and must be written to again.
Status restore_plain_segment(os::Disk& disk, const std::string& path, std::uint64_t bytes) {
    std::string plain(static_cast<std::size_t>(bytes), '\0');
    plain.resize(TRY(TRY(open_segment(disk, path))->read_at(0, plain)));
    TRY(os::replace_file(disk, path, plain));
    return disk.remove(concat(path, compressed_suffix));
}

}  // namespace

void close_index_range(OpenIndexRange& range, std::uint64_t end, std::string& entries) {
    if (range.position == end) return;
    CHECK(range.position < end && end - range.position <= UINT32_MAX);
    const auto bytes = static_cast<std::uint32_t>(end - range.position);
    IndexEntry entry{range.base_offset, range.position, range.min_time_ms, range.max_time_ms, bytes, {}};
    entry.crc = entry.computed_crc();
    entries.append(bytes_of(entry));
    range = {.position = end};
}

// ---- PartitionLog ---------------------------------------------------------------------------------------------------

// A segment that a flush() writes to: its state so far, and its open files.
struct PartitionLog::Tail {
    SegmentState segment;
    OpenIndexRange open_index;
    std::shared_ptr<os::File> log, index = {};  // the index: once it has something to write
    std::uint64_t hinted_bytes = 0;             // of the log: write-back was asked for up to here
    std::vector<std::string_view> pieces = {};
    std::string entries = {};
};

PartitionLog::PartitionLog(os::Disk& disk, std::string dir, const PartitionState& state, PartitionOptions options)
    : disk_(disk), dir_(std::move(dir)), state_(state) {
    set_options(options);
}

void PartitionLog::set_options(const PartitionOptions& options) {
    CHECK(queue_.empty());
    options_ = options;
    options_.index_interval = std::min(options.index_interval, index_interval_max);
    options_.segment_ms = std::max<std::int64_t>(options.segment_ms, 1);
}

Status PartitionLog::append(std::string_view batch, std::int64_t base_offset, std::int32_t count,
                            std::int64_t min_time_ms, std::int64_t max_time_ms, std::int64_t append_ms,
                            std::int32_t gaps) {
    if (batch.size() > limits::batch_bytes_max)
        return make_error(Errc::too_large, "a batch of ", batch.size(), " bytes for ", dir_);
    if (base_offset != end_offset_ || count <= 0 || batch.size() < record::batch_header_bytes ||
        base_offset > INT64_MAX - count)
        return make_error(Errc::invalid_argument, dir_, ": a batch of ", count, " records at offset ", base_offset,
                          ", expected offset ", end_offset_);
    queue_.push_back({batch, base_offset, min_time_ms, max_time_ms, append_ms, base_offset + count, gaps});
    end_offset_ += count;
    return {};
}

void PartitionLog::begin_at(std::int64_t offset) {
    CHECK(end_offset_ == 0);
    state_.start_offset = state_.end_offset = end_offset_ = offset;
}

std::vector<std::string> PartitionLog::restart() {
    CHECK(queue_.empty());
    std::vector<std::string> gone = advance_start(end_offset_);
    CHECK(state_.segments.empty());
    state_.start_offset = state_.end_offset = ++end_offset_;
    return gone;
}

Unsynced PartitionLog::take_unsynced() {
    log_.reset();
    index_.reset();
    return std::exchange(unsynced_, {});
}

Status PartitionLog::cut_segment(const SegmentState& segment, bool is_compressed) {
    const std::string path = segment_path(dir_, segment.name());
    if (!is_compressed) return detail::cut_file(disk_, path, segment.log_bytes, unsynced_);
    const std::uint64_t has = TRY(TRY(open_segment(disk_, path))->size());
    if (has == segment.log_bytes) return {};
    return detail::corrupt_at(concat(path, compressed_suffix), has, "the checkpoint lists ", segment.log_bytes,
                              " bytes");
}

Status PartitionLog::make_real(bool can_heal) {
    std::set<std::int64_t> compressed;
    // Names first, so that a file that a crash brought back is never taken for one that is listed.
    for (const std::string& name : TRY(detail::names_in(disk_, dir_))) {
        const bool is_index = name.ends_with(".idx"), is_compressed = name.ends_with(compressed_suffix);
        const auto found = SegmentName::parse(name, is_index ? ".idx" : is_compressed ? ".log.zst" : ".log");
        if (!found && name != detail::rewrite_scratch_name) continue;
        const auto listed = std::ranges::lower_bound(state_.segments, found ? found->base_offset : INT64_MAX, {},
                                                     &SegmentState::base_offset);
        if (listed != state_.segments.end() && listed->name() == found && (!is_index || listed->index_bytes > 0)) {
            if (!is_compressed) continue;
            // After a crash, and in a copy, a segment can have both forms. It is compressed again later.
            if (!TRY(disk_.exists(segment_path(dir_, listed->name())))) {
                compressed.insert(listed->base_offset);
                continue;
            }
        }
        TRY(disk_.remove(dir_ + "/" + name));
        unsynced_.folders.insert(dir_);
    }
    for (SegmentState& segment : state_.segments) {
        const std::string path = segment_path(dir_, segment.name());
        const bool is_open = &segment == &state_.segments.back() && state_.has_open_segment();
        if (is_open && compressed.erase(segment.base_offset) > 0)
            TRY(restore_plain_segment(disk_, path, segment.log_bytes));
        if (Status whole = cut_segment(segment, compressed.contains(segment.base_offset)); !whole) {
            if (!can_heal || whole.error().code != Errc::corrupt || is_open) return whole;
            // Readers could pass over a file that is missing. An empty one is an error to them.
            if (!compressed.contains(segment.base_offset)) TRY(disk_.open(path, os::OpenMode::create));
            disk_.report_damage(whole.error());
        }
        if (segment.index_bytes == 0) continue;
        const std::string index = index_path(dir_, segment.name());
        Status cut = detail::cut_file(disk_, index, segment.index_bytes, unsynced_);
        if (cut) continue;
        if (cut.error().code != Errc::corrupt) return cut;
        disk_.report_damage(cut.error());  // reads work without it, and a scrub writes it again
    }
    return {};
}

Result<PartitionLog::Tail> PartitionLog::open_last() {
    const SegmentState& last = state_.segments.back();
    if (!log_) {
        log_ = TRY(disk_.open(segment_path(dir_, last.name()), os::OpenMode::write));
        hinted_bytes_ = last.log_bytes;
    }
    return Tail{last, state_.open_index, log_, index_, hinted_bytes_};
}

Result<PartitionLog::Tail> PartitionLog::make_segment(std::int64_t base_offset) {
    if (!has_folder_) TRY(detail::make_folder(disk_, dir_, unsynced_));
    has_folder_ = true;
    auto file = TRY(detail::open_empty(disk_, segment_path(dir_, {base_offset}), unsynced_));
    return Tail{{.base_offset = base_offset}, {.base_offset = base_offset}, std::move(file)};
}

Status PartitionLog::write(Tail& tail) {
    if (!tail.pieces.empty()) {
        detail::note_written(unsynced_, tail.log);
        TRY(os::write_with_pauses(*tail.log, tail.segment.log_bytes, tail.pieces));
        std::uint64_t added = 0;
        for (std::string_view piece : tail.pieces)
            added += piece.size();
        tail.segment.log_bytes += added;
        tail.pieces.clear();
        const std::uint64_t dirty = tail.segment.log_bytes - tail.hinted_bytes;
        if (dirty >= os::write_behind_bytes && (options_.is_log_busy == nullptr || !*options_.is_log_busy)) {
            // What was held goes in steps, or the next sync of the write-ahead log would wait for all of it.
            const std::uint64_t bytes = std::min(dirty, 2 * added + os::write_behind_bytes);
            tail.log->write_behind(tail.hinted_bytes, bytes);
            tail.hinted_bytes += bytes;
        }
    }
    if (tail.entries.empty()) return {};
    const std::string index = index_path(dir_, tail.segment.name());
    if (tail.segment.index_bytes == 0)
        tail.index = TRY(detail::open_empty(disk_, index, unsynced_));
    else if (!tail.index)
        tail.index = TRY(disk_.open(index, os::OpenMode::create));  // it may have been deleted
    detail::note_written(unsynced_, tail.index);
    TRY(detail::write_bytes(*tail.index, tail.segment.index_bytes, tail.entries));
    tail.segment.index_bytes += tail.entries.size();
    tail.entries.clear();
    return {};
}

Status PartitionLog::flush() {
    if (queue_.empty()) return {};
    std::vector<SegmentState> written;  // [0] replaces the last segment where that is open
    std::optional<Tail> tail;
    if (state_.has_open_segment()) tail = TRY(open_last());
    std::uint64_t added_bytes = 0;
    std::uint64_t tail_bytes = tail ? tail->segment.log_bytes : 0;
    for (const Queued& queued : queue_) {
        const std::int64_t saved_bytes = record::saved_bytes_of(queued.batch);
        const std::uint64_t plain_bytes = queued.batch.size() + static_cast<std::uint64_t>(saved_bytes);
        const auto is_over = [&](const SegmentState& last) {
            const std::uint64_t bytes = tail_bytes + static_cast<std::uint64_t>(last.saved_bytes) + plain_bytes;
            const bool has_its_share =
                queued.base_offset - last.base_offset >= (last.base_offset - state_.start_offset) / 16;
            return bytes > options_.segment_bytes || (bytes > options_.small_segment_bytes && has_its_share) ||
                   detail::is_aged(last.first_append_ms, queued.append_ms, options_.segment_ms);
        };
        if (!tail || (tail_bytes > 0 && is_over(tail->segment))) {
            if (tail) {
                close_index_range(tail->open_index, tail_bytes, tail->entries);  // a sealed segment's index is whole
                TRY(write(*tail));
                written.push_back(tail->segment);
            }
            tail = TRY(make_segment(queued.base_offset));
            tail->segment.first_append_ms = tail->segment.last_append_ms = queued.append_ms;
            tail_bytes = 0;
        }
        SegmentState& segment = tail->segment;
        segment.min_time_ms = std::min(segment.min_time_ms, queued.min_time_ms);
        segment.max_time_ms = std::max(segment.max_time_ms, queued.max_time_ms);
        segment.last_append_ms = std::max(segment.last_append_ms, queued.append_ms);
        if (tail->open_index.position == tail_bytes) tail->open_index.base_offset = queued.base_offset;
        tail->open_index.min_time_ms = std::min(tail->open_index.min_time_ms, queued.min_time_ms);
        tail->open_index.max_time_ms = std::max(tail->open_index.max_time_ms, queued.max_time_ms);
        tail->pieces.push_back(queued.batch);
        tail_bytes += queued.batch.size();
        segment.saved_bytes += saved_bytes;
        segment.gaps += queued.gaps;
        added_bytes += plain_bytes;
        if (tail_bytes - tail->open_index.position >= options_.index_interval)
            close_index_range(tail->open_index, tail_bytes, tail->entries);
    }
    TRY(write(*tail));
    written.push_back(tail->segment);

    if (state_.has_open_segment()) state_.segments.pop_back();
    state_.segments.insert(state_.segments.end(), written.begin(), written.end());
    state_.open_index = tail->open_index;
    state_.end_offset = end_offset_;
    log_ = std::move(tail->log);
    index_ = std::move(tail->index);
    hinted_bytes_ = tail->hinted_bytes;
    bytes_ += added_bytes;
    for (const Queued& queued : queue_)
        if (queued.gaps > 0) state_.appended_gaps_below = queued.end_offset;
    queue_.clear();
    return {};
}

Status PartitionLog::seal() {
    CHECK(queue_.empty());
    if (state_.has_open_segment()) {
        Tail tail = TRY(open_last());
        close_index_range(tail.open_index, tail.segment.log_bytes, tail.entries);
        TRY(write(tail));
        state_.segments.back() = tail.segment;
    }
    state_.rewrites.stated = state_.stated_segments();
    state_.rewrites.sealed_below = state_.end_offset;
    state_.open_index = OpenIndexRange{};
    log_.reset();
    index_.reset();
    return {};
}

void PartitionLog::give_up(const SegmentState& segment, std::vector<std::string>& paths) {
    paths.push_back(segment_path(dir_, segment.name()));
    if (segment.index_bytes > 0) paths.push_back(index_path(dir_, segment.name()));
    bytes_ -= segment.plain_bytes();
}

std::vector<std::string> PartitionLog::adopt(const SegmentState& rewritten) {
    CHECK(rewritten.end_offset <= state_.rewrites.sealed_below);
    std::vector<std::string> gone;
    auto at = std::ranges::lower_bound(state_.segments, rewritten.base_offset, {}, &SegmentState::base_offset);
    for (; at != state_.segments.end() && at->base_offset < rewritten.end_offset; at = state_.segments.erase(at))
        give_up(*at, gone);
    bytes_ += rewritten.plain_bytes();
    if (rewritten.end_offset > state_.start_offset)
        state_.segments.insert(at, rewritten);
    else
        give_up(rewritten, gone);  // retention was faster
    return gone;
}

std::vector<std::string> PartitionLog::advance_start(std::int64_t offset) {
    state_.start_offset = std::clamp(offset, state_.start_offset, state_.end_offset);
    std::vector<std::string> gone;
    std::size_t count = 0;
    while (count < state_.segments.size()) {
        const SegmentState& segment = state_.segments[count];
        const bool is_last = count + 1 == state_.segments.size();
        const std::int64_t end = is_last ? end_offset_ : state_.segments[count + 1].base_offset;
        if (state_.start_offset < end) break;
        // A name given up is never used again: the next segment begins at the end, behind a record of this one.
        CHECK(segment.base_offset < state_.end_offset);
        give_up(segment, gone);
        count++;
    }
    std::vector<SegmentState>& stated = state_.rewrites.stated;
    const auto behind = std::ranges::upper_bound(stated, state_.start_offset, {}, &SegmentState::base_offset);
    if (state_.start_offset >= state_.rewrites.sealed_below)
        stated.clear();
    else if (behind != stated.begin())
        stated.erase(stated.begin(), behind - 1);
    state_.segments.erase(state_.segments.begin(), state_.segments.begin() + static_cast<std::ptrdiff_t>(count));
    if (count > 0 && state_.segments.empty()) {
        CHECK(state_.start_offset == state_.end_offset);
        state_.open_index = OpenIndexRange{};
        log_.reset();
        index_.reset();
        hinted_bytes_ = 0;
    }
    return gone;
}

std::int64_t PartitionLog::offset_before(std::int64_t append_ms) const {
    std::int64_t offset = state_.start_offset;
    const std::vector<SegmentState> segments = state_.stated_segments();
    for (std::size_t i = 0; i < segments.size() && segments[i].last_append_ms < append_ms; i++)
        offset = i + 1 < segments.size() ? segments[i + 1].base_offset : state_.end_offset;
    return std::max(offset, state_.start_offset);
}

// ---- PartitionReader ------------------------------------------------------------------------------------------------

namespace {

struct ByteRange {
    std::uint64_t begin = 0, end = 0;
    std::int64_t base_offset = 0;  // of the batch at `begin`
    bool is_wanted = true;         // false: it is only read to see where the segment ends
};

// The index entries that check, form one run from the start of the log and end within `log_bytes` of it.
Result<std::vector<IndexEntry>> read_index(os::Disk& disk, const std::string& dir, const SegmentName& name,
                                           std::uint64_t log_bytes) {
    std::vector<IndexEntry> entries;
    auto file = disk.open(index_path(dir, name), os::OpenMode::read);
    if (!file && file.error().code == Errc::not_found) return entries;
    if (!file) return file.error();
    // Every entry covers a batch or more, which bounds what a damaged length of the file can cost.
    std::uint64_t bytes = std::min(TRY(file.value()->size()), log_bytes);
    entries.resize(static_cast<std::size_t>(bytes / sizeof(IndexEntry)));
    std::size_t got = TRY(file.value()->read_at(
        0, std::span(reinterpret_cast<char*>(entries.data()), entries.size() * sizeof(IndexEntry))));
    entries.resize(got / sizeof(IndexEntry));
    std::uint64_t covered = 0;
    std::int64_t offset = name.base_offset;
    std::size_t good = 0;
    for (; good < entries.size(); good++) {
        const IndexEntry& entry = entries[good];
        if (entry.crc != entry.computed_crc() || entry.position != covered || entry.bytes == 0 ||
            entry.bytes > log_bytes - covered ||
            (good == 0 ? entry.base_offset != offset : entry.base_offset <= offset))
            break;
        covered += entry.bytes;
        offset = entry.base_offset;
    }
    entries.resize(good);
    return entries;
}

class SegmentReader final : public PartitionReader {
  public:
    SegmentReader(os::Disk& disk, std::string dir, const ReadBound& bound, const ReadRange& range, bool check_crc)
        : disk_(disk), dir_(std::move(dir)), bound_(bound), range_(range), check_crc_(check_crc) {
        range_.from_offset = std::max(range_.from_offset, bound_.start_offset);
        range_.to_offset = std::min(range_.to_offset, bound_.end_offset);
    }

    Status find_segments() {
        if (range_.from_offset >= range_.to_offset) {
            done_ = true;
            return {};
        }
        if (range_.from_offset >= bound_.last_segment) {
            segments_ = {bound_.last_name()};
            return {};
        }
        if (TRY(list_from(range_.from_offset))) return {};
        return missing(concat(dir_, ": the segment of offset ", range_.from_offset));
    }

    Result<std::optional<std::string_view>> next() override {
        auto result = step();
        shown_.clear();
        if (result && result.value() && bound_.hidden != nullptr) result = without_hidden(*result.value());
        if (!result && result.error().code == Errc::corrupt && range_.reports_damage)
            disk_.report_damage(result.error());
        if (!result || !result.value()) {
            done_ = true;
            file_.reset();
        }
        return result;
    }

    os::FilePart place_of(std::string_view batch) const override {
        if (!shown_.empty()) return {nullptr, 0, batch.size()};
        CHECK(batch.data() + batch.size() == buffer_.data() + at_);
        return {file_, position_ + at_ - batch.size(), batch.size()};
    }

  private:
    // The batch keeps its range of offsets, as it does in a rewritten segment.
    Result<std::optional<std::string_view>> without_hidden(std::string_view bytes) {
        const record::BatchView batch = TRY(record::read_batch(bytes));
        if (batch.header.base_offset >= bound_.hidden->below || batch.header.count == 0) return std::optional(bytes);
        if (!is_hidden_) is_hidden_ = bound_.hidden->make_test();
        std::vector<std::int64_t> hidden;
        auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
        for (record::Record one; TRY(records.next(one));)
            if (is_hidden_(one)) hidden.push_back(one.offset);
        if (hidden.empty()) return std::optional(bytes);
        shown_ = TRY(record::filter_batch(
            batch, [&hidden](const record::Record& one) { return !std::ranges::binary_search(hidden, one.offset); }));
        if (shown_.empty())
            shown_ = record::empty_batch(batch.header.base_offset, batch.next_offset(), batch.header.leader_epoch);
        const std::size_t size = shown_.size();
        shown_.append(shown_padding_bytes, '\0');
        return std::optional(std::string_view(shown_).substr(0, size));
    }

    const SegmentName& segment() const { return segments_[at_segment_]; }
    // A rewrite since the bound was taken may have merged later offsets into it.
    bool may_pass_bound() const { return segment().generation > 0 && !bound_.generation; }
    bool wants_index() const {
        return range_.min_time_ms != INT64_MIN || range_.max_time_ms != INT64_MAX ||
               range_.from_offset > segment().base_offset || range_.to_offset < bound_.end_offset;
    }

    // False: the first or the last one is missing.
    Result<bool> list_from(std::int64_t offset) {
        std::vector<SegmentName> names = TRY(list_segments(disk_, dir_));
        const std::int64_t last = std::min(bound_.last_segment, bound_.end_offset - 1);
        std::erase_if(names, [last](const SegmentName& name) { return name.base_offset > last; });
        const auto first = std::ranges::upper_bound(names, offset, {}, &SegmentName::base_offset);
        if (first == names.begin()) return false;
        if (bound_.last_bytes > 0 && names.back().base_offset != last && names.back().end_offset < bound_.end_offset)
            return false;
        segments_.assign(first - 1, names.end());
        at_segment_ = 0;
        return true;
    }

    // Only who has a newer bound can tell whether retention did that.
    Error missing(const std::string& what) {
        Error error = detail::damaged_file(what, {Errc::not_found, what + " is missing", ENOENT});
        if (range_.reports_damage) disk_.report_damage(error);
        return error;
    }

    // The last entry that begins at or before the first offset, without reading the others: a consumer opens a reader
    // for each fetch. nullopt: there is none, or it cannot be trusted.
    std::optional<IndexEntry> bisect_index(std::uint64_t log_bytes) {
        const auto read = [](os::File& file, std::uint64_t position, auto& out) {
            const Result<bool> is_whole = detail::read_struct(file, position, out);
            return is_whole && is_whole.value();
        };
        const auto index = disk_.open(index_path(dir_, segment()), os::OpenMode::read);
        if (!index) return std::nullopt;
        const auto bytes = index.value()->size();
        std::optional<IndexEntry> found;
        for (std::uint64_t low = 0, high = bytes ? bytes.value() / sizeof(IndexEntry) : 0; low < high;) {
            const std::uint64_t middle = low + (high - low) / 2;
            IndexEntry entry;
            if (!read(*index.value(), middle * sizeof entry, entry) || entry.crc != entry.computed_crc())
                return std::nullopt;
            if (entry.base_offset > range_.from_offset || entry.position >= log_bytes) {
                high = middle;
            } else {
                found = entry;
                low = middle + 1;
            }
        }
        be64 base_offset;
        return found && read(*file_, found->position, base_offset) && base_offset == found->base_offset ? found
                                                                                                        : std::nullopt;
    }

    Status plan_ranges(std::uint64_t log_bytes) {
        const bool reads_on = range_.min_time_ms == INT64_MIN && range_.max_time_ms == INT64_MAX &&
                              range_.to_offset == bound_.end_offset && range_.from_offset > segment().base_offset;
        if (const auto first = reads_on ? bisect_index(log_bytes) : std::nullopt) {
            ranges_.push_back({first->position, log_bytes, first->base_offset});
            return {};
        }
        std::vector<IndexEntry> entries;
        if (wants_index()) entries = TRY(read_index(disk_, dir_, segment(), log_bytes));
        auto add = [&](std::uint64_t begin, std::uint64_t end, std::int64_t base_offset) {
            if (!ranges_.empty() && ranges_.back().end == begin)
                ranges_.back().end = end;
            else
                ranges_.push_back({begin, end, base_offset});
        };
        for (std::size_t i = 0; i < entries.size(); i++) {
            const IndexEntry& entry = entries[i];
            if (entry.base_offset >= range_.to_offset) return {};
            // Where an entry's last offset is unknown (it is the last entry), it is read.
            if (i + 1 < entries.size() && entries[i + 1].base_offset <= range_.from_offset) continue;
            if (entry.max_time_ms < range_.min_time_ms || entry.min_time_ms > range_.max_time_ms) continue;
            add(entry.position, entry.position + entry.bytes, entry.base_offset);
        }
        std::uint64_t covered = entries.empty() ? 0 : entries.back().position + entries.back().bytes;
        if (covered == log_bytes) {
            // A read by time that passed over the end of a segment would not see that the next one is missing.
            if (at_segment_ + 1 < segments_.size() && (ranges_.empty() || ranges_.back().end < log_bytes))
                ranges_.push_back({entries.back().position, log_bytes, entries.back().base_offset, false});
            return {};
        }
        // The first offset of the part without an entry is known only when the range before it is read: -1 says so.
        add(covered, log_bytes, covered == 0 ? segment().base_offset : -1);
        return {};
    }

    Status open_segment() {
        for (file_.reset(); !file_;) {  // ends: each turn needs another rewrite
            const SegmentName name = segment();
            path_ = segment_path(dir_, name);
            auto file = log::open_segment(disk_, path_);
            if (!file && file.error().code != Errc::not_found) return file.error();
            if (file) {
                file_ = std::move(file).value();
                continue;
            }
            if (at_segment_ > 0) range_.from_offset = resumed_at_ = name.base_offset;
            const Result<bool> listed = bound_.generation ? Result<bool>(false) : list_from(range_.from_offset);
            if (!listed || !listed.value() || segment() == name || segment().end_offset <= range_.from_offset)
                return missing(path_);
        }
        std::uint64_t bytes = TRY(file_->size());
        if (segment().base_offset == bound_.last_segment && !may_pass_bound()) {
            if (bytes < bound_.last_bytes)
                return detail::corrupt_at(path_, bytes, "the file ends here, expected ", bound_.last_bytes, " bytes");
            bytes = bound_.last_bytes;
        }
        if (bytes == 0) return detail::corrupt_at(path_, 0, "the file is empty");
        ranges_.clear();
        at_range_ = 0;
        TRY(plan_ranges(bytes));
        reached_end_ = !ranges_.empty() && ranges_.back().end == bytes;
        return {};
    }

    // Moves on to the next range, over segments where needed. False: there is none.
    Result<bool> next_range() {
        if (file_) {
            at_range_++;
        } else {
            TRY(open_segment());
        }
        while (at_range_ == ranges_.size()) {
            const bool dense = reached_end_;
            const std::int64_t end = expected_offset_;
            const bool is_last = at_segment_ + 1 == segments_.size();
            const std::int64_t next = is_last ? bound_.end_offset : segments_[at_segment_ + 1].base_offset;
            if (dense && !is_last && end != next && std::min(end, next) < range_.to_offset)
                return detail::corrupt_at(path_, position_ + at_, "the segment ends with offset ", end - 1,
                                          ", but the next one begins with ", next);
            // The bound of the scan may lie before the end of the segment.
            if (next >= range_.to_offset) {
                if (dense && is_last && end < next)
                    return detail::corrupt_at(path_, position_ + at_, "the log ends with offset ", end - 1,
                                              ", expected ", bound_.end_offset - 1);
                return false;
            }
            at_segment_++;
            TRY(open_segment());
        }
        const ByteRange& range = ranges_[at_range_];
        position_ = range.begin;
        have_ = at_ = 0;
        expected_offset_ = range.base_offset;
        return true;
    }

    // Makes `wanted` bytes from the present place readable; they lie within the range.
    Status fill(std::size_t wanted) {
        std::size_t rest = have_ - at_;
        // No more than there is: a look-up reads a few KiB here and there.
        const std::uint64_t unread = ranges_[at_range_].end - position_ - at_;
        const std::size_t capacity =
            std::max(static_cast<std::size_t>(std::min<std::uint64_t>(block_bytes_, unread)), wanted);
        block_bytes_ = std::min(block_bytes_ * 4, std::max(range_.block_bytes, first_block_bytes));
        if (buffer_.size() < capacity + read_padding_bytes) {
            std::vector<char> larger(capacity + read_padding_bytes);
            std::copy_n(buffer_.data() + at_, rest, larger.data());
            buffer_ = std::move(larger);
        } else {
            std::memmove(buffer_.data(), buffer_.data() + at_, rest);
        }
        position_ += at_;
        at_ = 0;
        have_ = rest;
        std::uint64_t left = ranges_[at_range_].end - position_ - rest;
        std::size_t room = capacity - rest;
        std::size_t bytes = static_cast<std::size_t>(std::min<std::uint64_t>(left, room));
        const std::span<char> out(buffer_.data() + rest, bytes);
        const std::uint64_t position = position_ + rest;
        have_ += TRY(range_.aside ? file_->read_aside(position, out) : file_->read_at(position, out));
        if (have_ < wanted)
            return detail::corrupt_at(path_, position_ + have_, "the file was truncated while it was being read");
        return {};
    }

    Result<std::optional<std::string_view>> step() {
        for (;;) {
            if (done_) return std::optional<std::string_view>();
            if (!file_ || position_ + at_ == ranges_[at_range_].end) {
                if (file_ && at_range_ == ranges_.size()) return std::optional<std::string_view>();
                if (!TRY(next_range())) return std::optional<std::string_view>();
            }
            const std::uint64_t position = position_ + at_;
            const std::uint64_t left = ranges_[at_range_].end - position;
            if (left < record::batch_header_bytes)
                return detail::corrupt_at(path_, position, "the file ends within a batch");
            if (have_ - at_ < record::batch_header_bytes) TRY(fill(record::batch_header_bytes));
            record::BatchHeader header;
            std::memcpy(&header, buffer_.data() + at_, sizeof header);
            const std::int32_t length = header.batch_length;
            // 12 bytes stand before what the length counts.
            if (length < static_cast<std::int32_t>(record::batch_header_bytes - 12) ||
                static_cast<std::size_t>(length) + 12 > limits::batch_bytes_max)
                return detail::corrupt_at(path_, position, "a batch with length ", length);
            const std::size_t bytes = static_cast<std::size_t>(length) + 12;
            if (bytes > left) return detail::corrupt_at(path_, position, "a batch reaches beyond the end of the file");
            if (have_ - at_ < bytes) TRY(fill(bytes));
            std::string_view batch(buffer_.data() + at_, bytes);
            const auto view = record::read_batch(batch);
            if (!view) return detail::corrupt_at(path_, position, view.error().detail);
            if (expected_offset_ >= 0 && header.base_offset != expected_offset_)
                return detail::corrupt_at(path_, position, "a batch of offset ", header.base_offset, ", expected ",
                                          expected_offset_);
            const std::int64_t next_offset = view.value().next_offset();
            if (header.base_offset < segment().base_offset || next_offset <= header.base_offset ||
                next_offset > (may_pass_bound() ? segment().end_offset : bound_.end_offset))
                return detail::corrupt_at(path_, position, "a batch of offsets ", header.base_offset, " to ",
                                          next_offset - 1, " does not belong here");
            at_ += bytes;
            expected_offset_ = next_offset;
            if (next_offset <= range_.from_offset || header.base_offset < resumed_at_ || !ranges_[at_range_].is_wanted)
                continue;
            if (header.base_offset >= range_.to_offset) return std::optional<std::string_view>();
            if (const Status good = check_crc_ ? record::check_crc(view.value()) : Status(); !good)
                return detail::corrupt_at(path_, position, good.error().detail);
            return std::optional<std::string_view>(batch);
        }
    }

    os::Disk& disk_;
    const std::string dir_;
    const ReadBound bound_;
    ReadRange range_;
    const bool check_crc_;

    std::vector<SegmentName> segments_;  // ascending
    std::int64_t resumed_at_ = 0;        // batches that begin below were read from files that a rewrite has replaced
    std::size_t at_segment_ = 0;
    bool done_ = false;

    static constexpr std::size_t shown_padding_bytes = 64;  // see PartitionReader
    HiddenRecords::Test is_hidden_;
    std::string shown_;  // the last batch, if records of it are hidden

    std::string path_;  // of the open segment
    std::shared_ptr<os::File> file_;
    std::vector<ByteRange> ranges_;  // of the open segment that are still to be read, ascending
    std::size_t at_range_ = 0;
    std::int64_t expected_offset_ = 0;  // base offset of the next batch
    bool reached_end_ = false;          // of the open segment: the last range goes up to it

    // What is in memory of the file: have_ bytes from position_ on; at_ of them were handed out.
    std::size_t block_bytes_ = first_block_bytes;
    std::vector<char> own_buffer_;
    std::vector<char>& buffer_ = range_.buffer != nullptr ? *range_.buffer : own_buffer_;
    std::uint64_t position_ = 0;
    std::size_t have_ = 0, at_ = 0;
};

void segment_fields(auto& wire, auto& segments, bool has_rewrites) {
    wire.list(segments, [&](auto& one) {
        wire(one.base_offset, one.log_bytes, one.index_bytes, one.min_time_ms, one.max_time_ms, one.last_append_ms,
             one.first_append_ms);
        if (has_rewrites) wire(one.end_offset, one.generation, one.records);
    });
}

// All but the removals that wait, which follow up to the end.
void partition_state_fields(auto& wire, auto& state, bool has_rewrites, bool has_saved_bytes) {
    auto& range = state.open_index;
    wire(state.start_offset, state.end_offset, range.base_offset, range.position, range.min_time_ms, range.max_time_ms);
    segment_fields(wire, state.segments, has_rewrites);
    for (auto& segment : state.segments)
        if (has_saved_bytes) wire(segment.saved_bytes);
    if (!has_rewrites) return;
    auto& rewrites = state.rewrites;
    wire(rewrites.sealed_below, rewrites.removals, rewrites.compacted_below);
    for (auto* mark : {&rewrites.expiring, &rewrites.expired})
        wire(mark->offset, mark->append_ms, mark->index);
    segment_fields(wire, rewrites.stated, false);
}

void appended_gap_fields(auto& wire, auto& state) {
    wire(state.appended_gaps_below);
    for (auto& segment : state.segments)
        wire(segment.gaps);
}

void removal_fields(auto& wire, auto& removal) {
    wire(removal.number, removal.index);
    offset_range_fields(wire, removal.offsets);
    wire(removal.compacted_below, removal.tombstones_below);
}

bool are_sound(const std::vector<SegmentState>& segments, std::int64_t end_offset) {
    std::int64_t floor = -1;
    for (const SegmentState& segment : segments) {
        if (segment.base_offset <= floor || segment.log_bytes == 0 || segment.log_bytes > INT64_MAX ||
            segment.index_bytes > INT64_MAX || static_cast<std::int64_t>(segment.plain_bytes()) <= 0)
            return false;
        floor = segment.base_offset;
    }
    return floor < end_offset;  // a segment covers an offset
}

}  // namespace

// ---- states ---------------------------------------------------------------------------------------------------------

std::string PartitionState::encode() const {
    std::string out;
    MessageWriter w(out);
    const bool has_rewrites = rewrites.sealed_below > 0;
    const bool has_saved_bytes =
        std::ranges::any_of(segments, [](const SegmentState& segment) { return segment.saved_bytes != 0; });
    w.u8(static_cast<std::uint8_t>((has_rewrites ? rewritten_state_version : partition_state_version) |
                                   (has_saved_bytes ? saved_bytes_flag : 0) |
                                   (appended_gaps_below > 0 ? appended_gaps_flag : 0)));
    partition_state_fields(w, *this, has_rewrites, has_saved_bytes);
    if (appended_gaps_below > 0) appended_gap_fields(w, *this);
    for (std::size_t i = 0; has_rewrites && i < rewrites.waiting.size(); i++)
        removal_fields(w, rewrites.waiting[i]);
    return out;
}

Result<PartitionState> PartitionState::decode(std::string_view bytes) {
    Error bad{Errc::corrupt, "cannot decode the checkpoint's partition state"};
    MessageReader r(bytes);
    PartitionState state;
    const std::uint8_t flagged = r.u8();
    const int version = flagged & ~(saved_bytes_flag | appended_gaps_flag);
    const bool has_rewrites = version == rewritten_state_version;
    if (version != partition_state_version && !has_rewrites) return bad;
    partition_state_fields(r, state, has_rewrites, (flagged & saved_bytes_flag) != 0);
    if ((flagged & appended_gaps_flag) != 0) {
        appended_gap_fields(r, state);
        const auto is_absurd = [&state](const SegmentState& one) {
            return one.gaps < 0 || one.gaps > state.end_offset;
        };
        if (state.appended_gaps_below <= 0 || std::ranges::any_of(state.segments, is_absurd)) return bad;
    }
    while (has_rewrites && r.goes_on())
        removal_fields(r, state.rewrites.waiting.emplace_back());
    if (!r.is_whole() || !are_sound(state.segments, state.end_offset)) return bad;
    if (has_rewrites &&
        (state.rewrites.sealed_below <= 0 || !are_sound(state.rewrites.stated, state.rewrites.sealed_below)))
        return bad;
    if (state.start_offset < 0 || std::max(state.start_offset, state.gaps_below()) > state.end_offset) return bad;
    if (state.segments.empty() ? state.open_index.position != 0 || state.start_offset != state.end_offset
                               : state.open_index.position > state.segments.back().log_bytes ||
                                     state.segments.back().log_bytes - state.open_index.position > UINT32_MAX / 2 ||
                                     state.segments.front().base_offset > state.start_offset)
        return bad;
    return state;
}

std::vector<SegmentState> PartitionState::stated_segments() const {
    std::vector<SegmentState> all = rewrites.stated;
    all.insert(all.end(), std::ranges::lower_bound(segments, rewrites.sealed_below, {}, &SegmentState::base_offset),
               segments.end());
    for (SegmentState& segment : all)
        segment.log_bytes += static_cast<std::uint64_t>(std::exchange(segment.saved_bytes, 0));
    return all;
}

std::int64_t PartitionState::removed() const {
    std::int64_t gaps = 0;
    for (const SegmentState& one : segments) {
        const std::int64_t all = one.generation > 0 ? one.end_offset - one.base_offset - one.records : one.gaps;
        gaps += std::max<std::int64_t>(all - std::max<std::int64_t>(start_offset - one.base_offset, 0), 0);
    }
    return gaps;
}

ReadBound segment_bound(const PartitionState& state, std::size_t segment) {
    const SegmentState& one = state.segments[segment];
    return {std::max(state.start_offset, one.base_offset), state.end_of(segment), one.base_offset, one.log_bytes,
            one.generation};
}

ReadBound read_bound(const PartitionState& state) {
    if (!state.has_open_segment()) return {state.start_offset, state.end_offset, state.end_offset, 0};
    return {state.start_offset, state.end_offset, state.segments.back().base_offset, state.segments.back().log_bytes};
}

Result<std::unique_ptr<PartitionLog>> PartitionLog::open(os::Disk& disk, std::string dir, const PartitionState& state,
                                                         PartitionOptions options, bool can_heal) {
    std::unique_ptr<PartitionLog> log(new PartitionLog(disk, std::move(dir), state, options));
    TRY(log->make_real(can_heal));
    return log;
}

std::unique_ptr<PartitionLog> PartitionLog::begin(os::Disk& disk, std::string dir, const PartitionState& state,
                                                  PartitionOptions options) {
    CHECK(state.segments.empty());
    return std::unique_ptr<PartitionLog>(new PartitionLog(disk, std::move(dir), state, options));
}

Result<std::unique_ptr<PartitionReader>> PartitionReader::open(os::Disk& disk, std::string dir, const ReadBound& bound,
                                                               const ReadRange& range, bool check_crc) {
    auto reader = std::make_unique<SegmentReader>(disk, std::move(dir), bound, range, check_crc);
    TRY(reader->find_segments());
    return std::unique_ptr<PartitionReader>(std::move(reader));
}

Status check_index(os::Disk& disk, const std::string& path, std::uint64_t bytes) {
    const auto file = TRY(disk.open(path, os::OpenMode::read));
    std::string block(1024 * sizeof(IndexEntry), '\0');
    for (std::uint64_t at = 0; at < bytes;) {
        const auto wanted = static_cast<std::size_t>(std::min<std::uint64_t>(block.size(), bytes - at));
        const std::size_t got = TRY(file->read_aside(at, std::span<char>(block.data(), wanted)));
        if (got < wanted)
            return with_reason(Reason::bad_file,
                               make_error(Errc::corrupt, path, " has ", at + got, " bytes of ", bytes), path);
        for (std::size_t in_block = 0; in_block + sizeof(IndexEntry) <= got; in_block += sizeof(IndexEntry)) {
            IndexEntry entry;
            std::memcpy(&entry, block.data() + in_block, sizeof entry);
            if (entry.crc != entry.computed_crc())
                return with_reason(Reason::bad_file,
                                   make_error(Errc::corrupt, path, ", byte ", at + in_block,
                                              ": the entry does not match its checksum"),
                                   path);
        }
        at += got;
    }
    return {};
}

Result<std::vector<OpenIndexRange>> indexed_ranges(os::Disk& disk, const std::string& dir, const ReadBound& segment) {
    std::vector<OpenIndexRange> ranges;
    for (const IndexEntry& entry : TRY(read_index(disk, dir, segment.last_name(), segment.last_bytes)))
        ranges.push_back({entry.base_offset, entry.position, entry.min_time_ms, entry.max_time_ms});
    return ranges;
}

Status rebuild_index(os::Disk& disk, const std::string& dir, ReadBound segment, std::uint64_t bytes,
                     std::uint32_t index_interval) {
    segment.start_offset = segment.last_segment;
    const auto batches = TRY(PartitionReader::open(disk, dir, segment, {.aside = true, .reports_damage = false}, true));
    std::string entries;
    OpenIndexRange range;
    std::uint64_t end = 0;
    while (const auto next = TRY(batches->next())) {
        const record::BatchView batch = TRY(record::read_batch(*next));
        if (range.position == end) range.base_offset = batch.header.base_offset;
        auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
        for (record::Record one; TRY(records.next(one));) {
            range.min_time_ms = std::min(range.min_time_ms, one.timestamp_ms);
            range.max_time_ms = std::max(range.max_time_ms, one.timestamp_ms);
        }
        end += next->size();
        if (end - range.position >= index_interval) close_index_range(range, end, entries);
    }
    close_index_range(range, end, entries);
    IndexEntry empty{};  // readers stop at it. A segment with blanks may need fewer entries than it had
    empty.crc = empty.computed_crc();
    while (entries.size() < bytes)
        entries.append(bytes_of(empty));
    const auto file = TRY(disk.open(index_path(dir, segment.last_name()), os::OpenMode::create));
    TRY(detail::write_bytes(*file, 0, std::string_view(entries).substr(0, bytes)));
    TRY(file->sync());
    return disk.sync_dir(dir);
}

Result<std::optional<std::string>> read_value(os::Disk& disk, const std::string& dir, const ReadBound& bound,
                                              std::int64_t offset) {
    const ReadRange range{.from_offset = offset, .to_offset = offset + 1, .block_bytes = 64 * limits::kib};
    const auto batches = TRY(PartitionReader::open(disk, dir, bound, range, true));
    while (const auto bytes = TRY(batches->next())) {
        const auto batch = TRY(record::read_batch(*bytes));
        auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
        record::Record record;
        while (TRY(records.next(record)))
            if (record.offset == offset) return std::optional<std::string>(record.value);
    }
    return std::optional<std::string>();
}

Error detail::damaged_file(const std::string& path, Error error) {
    return with_reason(Reason::bad_file, std::move(error), path);
}

}  // namespace weir::log

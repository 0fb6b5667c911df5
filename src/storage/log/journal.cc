// Writing and reading of a stream's journal; the format stands in journal.h.
#include "log/journal.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/message.h"
#include "log/detail/folder.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace weir::log {
namespace {

constexpr std::uint8_t journal_state_version = 1, sealed_journal_version = 2;  // the second needs format 4
constexpr std::uint8_t restarted_journal_version = 3;                          // needs format 11
constexpr std::size_t record_prefix_bytes = 8;  // length and crc, not counted in the length
constexpr std::size_t record_fixed_bytes = 25;  // index to batch count
constexpr std::size_t record_batch_bytes = 16;
// An entry has a batch a partition or a few; more than this fits no entry.
constexpr std::uint32_t record_batches_max = limits::entry_bytes_max / 64;
constexpr std::size_t read_block_bytes = 256 * limits::kib;

std::string journal_name(const JournalFileState& file) {
    return detail::numbered_name(file.first_index.value,
                                 file.generation == 0 ? ".jnl" : concat('_', file.generation, ".jnl"));
}

void journal_record_fields(auto& wire, auto& record) {
    wire(record.index, record.append_time_ms, record.definition_version, record.kind);
    wire.list(record.batches, [&](auto& batch) { wire(batch.partition, batch.count, batch.base_offset); });
}

void journal_state_fields(auto& wire, auto& state, std::uint8_t version) {
    if (version >= sealed_journal_version) wire(state.sealed_through);
    if (version >= restarted_journal_version) wire(state.restarted_at, state.restart_offsets);
    wire(state.last_index);
    wire.list(state.files, [&](auto& file) {
        wire(file.first_index, file.bytes, file.first_append_ms, file.last_append_ms);
        if (version >= sealed_journal_version) wire(file.generation);
    });
}

void encode_record(const JournalRecord& record, std::string& out) {
    const std::size_t begin = out.size();
    MessageWriter w(out);
    const std::size_t origin_bytes = record.origins.empty() ? 0 : sizeof(le32) + record.origins.size();
    w.u32(static_cast<std::uint32_t>(record_fixed_bytes + record.batches.size() * record_batch_bytes + origin_bytes));
    w.u32(0);
    journal_record_fields(w, record);
    if (origin_bytes > 0) w(record.origins);
    std::string_view body = std::string_view(out).substr(begin + record_prefix_bytes);
    out.replace(begin + 4, 4, bytes_of(le32(crc32c(0, body))));
}

}  // namespace

// ---- Journal --------------------------------------------------------------------------------------------------------

Journal::Journal(os::Disk& disk, std::string dir, const JournalState& state, JournalOptions options)
    : disk_(disk), dir_(std::move(dir)), state_(state) {
    set_options(options);
}

Result<std::unique_ptr<Journal>> Journal::open(os::Disk& disk, const std::string& dir, const JournalState& state,
                                               JournalOptions options) {
    std::unique_ptr<Journal> journal(new Journal(disk, dir, state, options));
    for (const std::string& name : TRY(detail::names_in(disk, dir))) {
        const auto index = detail::number_of_name(name);
        if (!index || !name.ends_with(".jnl")) continue;
        const auto listed = std::ranges::lower_bound(state.files, LogIndex(*index), {}, &JournalFileState::first_index);
        if (listed != state.files.end() && journal_name(*listed) == name) continue;
        TRY(disk.remove(dir + "/" + name));
        journal->unsynced_.folders.insert(dir);
    }
    for (const JournalFileState& file : state.files)
        TRY(detail::cut_file(disk, journal_path(dir, file), file.bytes, journal->unsynced_));
    return journal;
}

std::unique_ptr<Journal> Journal::begin(os::Disk& disk, std::string dir, const JournalState& state,
                                        JournalOptions options) {
    CHECK(state.files.empty());
    return std::unique_ptr<Journal>(new Journal(disk, std::move(dir), state, options));
}

void Journal::set_options(const JournalOptions& options) {
    CHECK(queue_.empty());
    options_ = options;
    options_.file_ms = std::max<std::int64_t>(options_.file_ms, 1);
}

Unsynced Journal::take_unsynced() {
    file_.reset();
    return std::exchange(unsynced_, {});
}

void Journal::seal() {
    CHECK(queue_.empty());
    state_.sealed_through = state_.last_index;
    file_.reset();
}

Status Journal::append(const JournalRecord& record) {
    if (record.index.value == 0 || record.index < last_index_ || record.index.value > INT64_MAX)
        return make_error(Errc::invalid_argument, dir_, ": a record of index ", record.index.value, " after one of ",
                          last_index_.value);
    if (!has_open_file() && record.index == state_.last_index)
        return make_error(Errc::invalid_argument, dir_, ": a record of index ", record.index.value,
                          ", which retention has passed");
    if (record.batches.size() > record_batches_max)
        return make_error(Errc::too_large, dir_, ": a record of ", record.batches.size(), " batches");
    encode_record(record, queue_);
    if (groups_.empty() || record.index != groups_.back().index)
        groups_.push_back({record.index, 0, record.append_time_ms, record.append_time_ms});
    groups_.back().end = queue_.size();
    groups_.back().last_append_ms = std::max(groups_.back().last_append_ms, record.append_time_ms);
    last_index_ = record.index;
    return {};
}

Status Journal::flush() {
    if (queue_.empty()) return {};
    std::vector<JournalFileState> written;  // [0] replaces the last file where that is open
    std::shared_ptr<os::File> file;
    JournalFileState at;
    if (has_open_file()) {
        at = state_.files.back();
        if (!file_) file_ = TRY(disk_.open(journal_path(dir_, at), os::OpenMode::write));
        file = file_;
    }
    std::size_t begin = 0, end = 0;  // of the queue: what goes to `file` next
    auto write = [&]() -> Status {
        if (begin == end) return {};
        detail::note_written(unsynced_, file);
        TRY(detail::write_bytes(*file, at.bytes, std::string_view(queue_).substr(begin, end - begin)));
        at.bytes += end - begin;
        begin = end;
        return {};
    };
    for (const Group& group : groups_) {
        const bool goes_on = group.index == state_.last_index;
        const bool is_full = at.bytes + (group.end - begin) > options_.file_bytes ||
                             detail::is_aged(at.first_append_ms, group.first_append_ms, options_.file_ms);
        if (!file || (!goes_on && is_full && at.bytes + (end - begin) > 0)) {
            if (file) {
                TRY(write());
                written.push_back(at);
            }
            if (!has_folder_) TRY(detail::make_folder(disk_, dir_, unsynced_));
            has_folder_ = true;
            at = {group.index, 0, group.first_append_ms, group.last_append_ms, options_.generation};
            file = TRY(detail::open_empty(disk_, journal_path(dir_, at), unsynced_));
        }
        at.last_append_ms = std::max(at.last_append_ms, group.last_append_ms);
        end = group.end;
    }
    TRY(write());
    written.push_back(at);

    if (has_open_file()) state_.files.pop_back();
    state_.files.insert(state_.files.end(), written.begin(), written.end());
    state_.last_index = last_index_;
    file_ = std::move(file);
    queue_.clear();
    groups_.clear();
    return {};
}

std::vector<std::string> Journal::advance_before(std::int64_t append_ms) {
    std::size_t count = 0;
    while (count < state_.files.size() && state_.files[count].last_append_ms < append_ms)
        count++;
    if (!queue_.empty() && count == state_.files.size() && count > 0) count--;
    return forget_first(count);
}

std::vector<std::string> Journal::restart(LogIndex at, std::int64_t offsets) {
    CHECK(queue_.empty());
    CHECK(at > state_.restarted_at);
    std::vector<std::string> gone = forget_first(state_.files.size());
    state_.last_index = state_.sealed_through = last_index_ = LogIndex(0);
    state_.restarted_at = at;
    state_.restart_offsets = offsets;
    return gone;
}

std::vector<std::string> Journal::adopt(const JournalState& thinned) {
    CHECK(thinned.sealed_through <= state_.sealed_through);
    const auto end = std::ranges::upper_bound(state_.files, thinned.sealed_through, {}, &JournalFileState::first_index);
    std::vector<std::string> gone = forget_first(static_cast<std::size_t>(end - state_.files.begin()));
    state_.files.insert(state_.files.begin(), thinned.files.begin(), thinned.files.end());
    return gone;
}

std::vector<std::string> Journal::forget_first(std::size_t count) {
    std::vector<std::string> gone;
    for (std::size_t i = 0; i < count; i++)
        gone.push_back(journal_path(dir_, state_.files[i]));
    state_.files.erase(state_.files.begin(), state_.files.begin() + static_cast<std::ptrdiff_t>(count));
    if (state_.files.empty()) file_.reset();
    return gone;
}

// ---- JournalReader --------------------------------------------------------------------------------------------------

Result<std::unique_ptr<JournalReader>> JournalReader::open(os::Disk& disk, std::string dir, const JournalState& bound,
                                                           LogIndex from, JournalPlace place) {
    std::unique_ptr<JournalReader> reader(new JournalReader(disk, std::move(dir), bound, from));
    std::vector<JournalFileState>& files = reader->files_;
    const auto known = std::ranges::find(files, place.file, &JournalFileState::first_index);
    if (known != files.end() && known->generation == place.generation && place.position <= known->bytes) {
        files.erase(files.begin(), known);
        reader->first_position_ = place.position;
        return reader;
    }
    // The last file that begins at or below `from`: indexes within a file ascend.
    auto first = std::ranges::upper_bound(files, from, {}, &JournalFileState::first_index);
    if (first != files.begin()) files.erase(files.begin(), first - 1);
    return reader;
}

JournalPlace JournalReader::place() const {
    if (files_.empty()) return {};
    if (at_file_ >= files_.size()) return {files_.back().first_index, files_.back().bytes, files_.back().generation};
    return {files_[at_file_].first_index, file_ ? position_ + at_ : first_position_, files_[at_file_].generation};
}

Result<std::optional<JournalRecord>> JournalReader::next() {
    auto result = step();
    if (!result) files_.clear();
    return result;
}

Status JournalReader::open_file() {
    path_ = journal_path(dir_, files_[at_file_]);
    auto opened = disk_.open(path_, os::OpenMode::read);
    if (!opened && opened.error().code == Errc::not_found)
        return make_error(Errc::not_found, path_, " was removed while it was being read");
    file_ = TRY(std::move(opened));
    std::uint64_t bytes = TRY(file_->size());
    if (bytes < files_[at_file_].bytes)
        return detail::corrupt_at(path_, bytes, "the file ends here, expected ", files_[at_file_].bytes, " bytes");
    position_ = std::exchange(first_position_, 0);
    have_ = at_ = 0;
    return {};
}

Status JournalReader::fill(std::size_t wanted) {
    const std::size_t rest = have_ - at_;
    const std::uint64_t left = files_[at_file_].bytes - position_ - have_;
    const std::size_t capacity = std::max(std::min<std::size_t>(read_block_bytes, rest + left), wanted);
    if (buffer_.size() < capacity) {
        std::vector<char> larger(capacity);
        std::copy_n(buffer_.data() + at_, rest, larger.data());
        buffer_ = std::move(larger);
    } else {
        std::memmove(buffer_.data(), buffer_.data() + at_, rest);
    }
    position_ += at_;
    at_ = 0;
    have_ = rest;
    const std::size_t bytes = static_cast<std::size_t>(std::min<std::uint64_t>(left, buffer_.size() - rest));
    have_ += TRY(file_->read_at(position_ + rest, std::span(buffer_.data() + rest, bytes)));
    if (have_ < wanted)
        return detail::corrupt_at(path_, position_ + have_, "the file was truncated while it was being read");
    return {};
}

Result<JournalRecord> JournalReader::decode(std::string_view body, std::uint64_t position) const {
    MessageReader in(body);
    JournalRecord record;
    journal_record_fields(in, record);
    if (in.goes_on()) {
        in(record.origins);
        in.require(!record.origins.empty());
    }
    if (!in.is_whole()) return detail::corrupt_at(path_, position, "a record's length and batch count disagree");
    if (record.kind > JournalKind::flush)
        return detail::corrupt_at(path_, position, "a record of unknown kind ", static_cast<int>(record.kind));
    if (record.index < last_index_ || record.index < files_[at_file_].first_index)
        return detail::corrupt_at(path_, position, "a record of index ", record.index.value, " after one of ",
                                  last_index_.value);
    return record;
}

Result<std::optional<JournalRecord>> JournalReader::step() {
    for (;;) {
        if (at_file_ >= files_.size()) return std::optional<JournalRecord>();
        if (!file_) TRY(open_file());
        const std::uint64_t position = position_ + at_;
        const std::uint64_t left = files_[at_file_].bytes - position;
        if (left == 0) {
            file_.reset();
            at_file_++;
            continue;
        }
        if (left < record_prefix_bytes) return detail::corrupt_at(path_, position, "the file ends within a record");
        if (have_ - at_ < record_prefix_bytes) TRY(fill(record_prefix_bytes));
        le32 length, crc;
        std::memcpy(&length, buffer_.data() + at_, sizeof length);
        std::memcpy(&crc, buffer_.data() + at_ + sizeof length, sizeof crc);
        if (length < record_fixed_bytes || length > left - record_prefix_bytes)
            return detail::corrupt_at(path_, position, "a record with length ", length);
        const std::size_t bytes = record_prefix_bytes + length;
        if (have_ - at_ < bytes) TRY(fill(bytes));
        std::string_view body(buffer_.data() + at_ + record_prefix_bytes, length);
        if (crc32c(0, body) != crc) return detail::corrupt_at(path_, position, "a record's checksum is wrong");
        JournalRecord record = TRY(decode(body, position));
        last_index_ = record.index;
        at_ += bytes;
        if (record.kind == JournalKind::tick && record.index <= sealed_through_) continue;
        if (record.index >= from_) return std::optional<JournalRecord>(std::move(record));
    }
}

// ---- states ---------------------------------------------------------------------------------------------------------

std::string JournalState::encode() const {
    std::string out;
    MessageWriter w(out);
    const std::uint8_t version = restarted_at.value > 0     ? restarted_journal_version
                                 : sealed_through.value > 0 ? sealed_journal_version
                                                            : journal_state_version;
    w.u8(version);
    journal_state_fields(w, *this, version);
    return out;
}

std::optional<LogIndex> JournalState::first_index() const {
    if (files.empty()) return std::nullopt;
    return files.front().first_index;
}

Result<JournalState> JournalState::decode(std::string_view bytes) {
    Error bad{Errc::corrupt, "cannot decode the checkpoint's journal state"};
    MessageReader r(bytes);
    JournalState state;
    const std::uint8_t version = r.u8();
    if (version < journal_state_version || version > restarted_journal_version) return bad;
    journal_state_fields(r, state, version);
    if (!r.is_whole()) return bad;
    LogIndex floor;
    for (const JournalFileState& file : state.files) {
        if (file.first_index <= floor || file.bytes == 0 || file.bytes > INT64_MAX) return bad;
        floor = file.first_index;
    }
    if (version == sealed_journal_version && state.sealed_through.value == 0) return bad;
    if (version == restarted_journal_version && state.restarted_at.value == 0) return bad;
    if (std::max(floor, state.sealed_through) > state.last_index || state.last_index.value > INT64_MAX) return bad;
    return state;
}

std::string journal_path(const std::string& dir, const JournalFileState& file) {
    return dir + "/" + journal_name(file);
}

}  // namespace weir::log

#include "log/detail/wal_recovery.h"

#include "base/check.h"
#include "base/message.h"
#include "base/number_text.h"
#include "log/detail/folder.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <functional>
#include <optional>
#include <utility>

namespace weir::log::detail {
namespace {

constexpr const char* advice = "; keep the file, and restore this node from a backup or let it join its cluster again";

Error corrupt_log(const std::string& path, std::uint64_t offset, const auto&... what) {
    return make_error(Errc::corrupt, "write-ahead log ", path, ", offset ", offset, ": ", what..., advice);
}

// "17.wal" -> 17; other names are not ours.
std::optional<std::uint32_t> slot_of(const std::string& name) {
    const auto slot = leading_number<std::uint32_t>(name);
    if (name != concat(slot, ".wal") || slot == UINT32_MAX) return std::nullopt;
    return slot;
}

// Reads a file through one buffer, forward for the most part.
class Window {
  public:
    Window(os::File& file, std::uint64_t file_bytes)
        : file_(file), buffer_bytes_(static_cast<std::size_t>(std::min<std::uint64_t>(file_bytes + 1, window_bytes))) {}
    // `n` bytes at `offset`, fewer only at the end of the file; valid until the next call. n <= window_bytes.
    Result<std::string_view> at(std::uint64_t offset, std::size_t n) {
        DCHECK(n <= window_bytes);
        if (offset < offset_ || offset + n > offset_ + filled_) {
            if (offset >= offset_ && at_end_ && offset <= offset_ + filled_) return view(offset, n);
            buffer_.resize(std::max(n, buffer_bytes_));
            filled_ = 0;
            offset_ = offset;
            filled_ = TRY(file_.read_at(offset, buffer_));
            at_end_ = filled_ < buffer_.size();
        }
        return view(offset, n);
    }

  private:
    std::string_view view(std::uint64_t offset, std::size_t n) const {
        return std::string_view(buffer_.data(), filled_).substr(static_cast<std::size_t>(offset - offset_), n);
    }
    os::File& file_;
    const std::size_t buffer_bytes_;
    std::string buffer_;
    std::uint64_t offset_ = 0;
    std::size_t filled_ = 0;
    bool at_end_ = false;
};

struct OnDisk {
    std::uint32_t slot = 0;
    std::string path;
    std::unique_ptr<os::File> file;
    std::uint64_t bytes = 0;
    FileHeader header;
    bool damaged = false;   // one copy of the header
    bool is_blank = false;  // zeros stand in place of the header
};

struct Record {
    RecordHeader header;
    std::uint64_t offset = 0;
    std::uint32_t previous_crc = 0;
    std::string_view payload;  // empty for entries
};

struct ScanEnd {
    std::uint64_t offset = records_at;
    std::uint32_t crc = 0;
    std::uint32_t records = 0;
};

using Visit = std::function<Status(const Record&)>;

// The record at `offset`, if one that checks is there. Errors: io.
Result<std::optional<Record>> read_record(Window& window, std::uint64_t offset, std::uint32_t previous) {
    std::optional<Record> none;
    auto bytes = TRY(window.at(offset, sizeof(RecordHeader)));
    if (bytes.size() < sizeof(RecordHeader)) return none;
    Record record{{}, offset, previous, {}};
    std::memcpy(&record.header, bytes.data(), sizeof record.header);
    const std::uint32_t length = record.header.length;
    const RecordType type = record.header.type;
    const bool is_possible = (type == RecordType::entry && length <= limits::entry_bytes_max) ||
                             (type == RecordType::start && length <= membership_bytes_max + 64) ||
                             (type == RecordType::tombstone && length == 0) ||
                             (type == RecordType::mark && length <= sizeof(MarkPayload));
    if (!is_possible) return none;
    std::uint32_t crc = record_crc(previous, record.header);
    std::uint64_t at = offset + sizeof(RecordHeader);
    if (record.header.type == RecordType::entry) {
        for (std::uint64_t left = length; left > 0;) {
            auto piece = TRY(window.at(at, static_cast<std::size_t>(std::min<std::uint64_t>(left, window_bytes))));
            if (piece.empty()) return none;
            crc = crc32c(crc, piece);
            at += piece.size();
            left -= piece.size();
        }
    } else {
        record.payload = TRY(window.at(at, length));
        if (record.payload.size() < length) return none;
        crc = crc32c(crc, record.payload);
    }
    if (crc != record.header.crc) return none;
    return std::optional<Record>(record);
}

// Visits records until one does not check or `end` (of the records wanted) is reached.
Result<ScanEnd> scan(const OnDisk& from, std::uint64_t end, std::uint32_t records_max, const Visit& visit) {
    Window window(*from.file, from.bytes);
    ScanEnd at{records_at, chain_seed(from.header), 0};
    while (at.offset < end && at.records < records_max) {
        auto record = TRY(read_record(window, at.offset, at.crc));
        if (!record) break;
        TRY(visit(*record));
        at.offset += sizeof(RecordHeader) + record->header.length;
        at.crc = record->header.crc;
        at.records++;
    }
    return at;
}

// Is there a mark behind `bad` that proves that what stands at `bad` was synced once?
Result<bool> proves_rot(const OnDisk& from, std::uint64_t bad) {
    Window window(*from.file, from.bytes);
    const std::uint64_t key = mark_key(from.header);
    for (std::uint64_t base = bad; base < from.bytes;) {
        auto bytes = TRY(window.at(base, window_bytes));
        for (std::size_t at = bytes.find(mark_magic); at != std::string_view::npos;
             at = bytes.find(mark_magic, at + 1)) {
            if (bytes.size() - at < sizeof(MarkPayload) || base + at < sizeof(RecordHeader)) break;
            MarkPayload mark;
            std::memcpy(&mark, bytes.data() + at, sizeof mark);
            if (mark.synced > bad && mark.check == mark_check(key, mark, base + at - sizeof(RecordHeader))) return true;
        }
        if (bytes.size() < window_bytes) break;
        base += window_bytes - sizeof(MarkPayload);  // one that lies across the border is whole in the next
    }
    return false;
}

enum class HeaderState : std::uint8_t { valid, blank, damaged };

HeaderState parse_header(std::string_view bytes, FileHeader& out) {
    if (bytes.substr(0, sizeof out).find_first_not_of('\0') == std::string_view::npos) return HeaderState::blank;
    if (bytes.size() < sizeof out) return HeaderState::damaged;
    std::memcpy(&out, bytes.data(), sizeof out);
    const bool is_valid = is_intact(out) && out.version == format_version && out.sequence > 0 &&
                          out.previous_sequence < out.sequence && out.oldest_sequence <= out.sequence &&
                          out.oldest_sequence > 0;
    return is_valid ? HeaderState::valid : HeaderState::damaged;
}

// Errors: unsupported, io.
Result<HeaderState> read_header(OnDisk& found) {
    std::string head(static_cast<std::size_t>(records_at), '\0');
    head.resize(TRY(found.file->read_at(0, head)));
    FileHeader first;
    FileHeader second;
    std::string_view view = head;
    const HeaderState first_state = parse_header(view, first);
    const HeaderState second_state =
        parse_header(view.substr(std::min<std::size_t>(view.size(), second_header_at)), second);
    if (first_state != HeaderState::valid && second_state != HeaderState::valid) {
        if (first_state == HeaderState::blank && second_state == HeaderState::blank) return HeaderState::blank;
        if (first_state == HeaderState::damaged && first.version != format_version && is_intact(first)) {
            return make_error(Errc::unsupported, "write-ahead log ", found.path, " has format version ", first.version,
                              ", but this program reads version ", format_version);
        }
        return HeaderState::damaged;
    }
    // Two valid ones that differ: a power cut while the file was opened anew. The newer one is what was meant; whether
    // it counts, its shard starts decide.
    bool take_first =
        first_state == HeaderState::valid && (second_state != HeaderState::valid || first.sequence >= second.sequence);
    found.header = take_first ? first : second;
    found.damaged = bytes_of(first) != bytes_of(second);
    return HeaderState::valid;
}

// When the first mark was written of a file that has lost its header; nullopt where none is found. What the first
// record continues is lost, too; those behind it chain to it, and so cannot be of an earlier use of the file.
Result<std::optional<MarkTime>> first_mark(const OnDisk& from) {
    std::optional<MarkTime> none;
    Window window(*from.file, from.bytes);
    const auto bytes = TRY(window.at(records_at, sizeof(RecordHeader)));
    if (bytes.size() < sizeof(RecordHeader)) return none;
    Record record;
    std::memcpy(&record.header, bytes.data(), sizeof record.header);
    for (std::uint64_t at = records_at;;) {
        at += sizeof(RecordHeader) + record.header.length;
        const auto next = TRY(read_record(window, at, record.header.crc));
        if (!next) return none;
        record = *next;
        if (record.header.type != RecordType::mark) continue;
        if (record.payload.size() != sizeof(MarkPayload)) return none;
        MarkPayload mark;
        std::memcpy(&mark, record.payload.data(), sizeof mark);
        return std::optional<MarkTime>({mark.boot, mark.number});
    }
}

// Puts records together into what the log says.
class Replay {
  public:
    explicit Replay(Recovery& out) : out_(out) {}

    void begin_file(const OnDisk& from) {
        path_ = from.path;
        sequence_ = from.header.sequence;
        out_.files.push_back({from.slot, sequence_, from.bytes, {}});
        out_.boot = std::max<std::uint64_t>(out_.boot, from.header.boot);
        out_.proven = 0;
    }

    Status take(const Record& record) {
        const ShardId shard(record.header.shard);
        out_.closed_in_peace = record.header.type == RecordType::mark && record.header.entry_type == 1;
        switch (record.header.type) {
            case RecordType::entry:
                return entry(shard, record);
            case RecordType::start:
                return start(shard, record);
            case RecordType::tombstone:
                forget_entries(shard);
                out_.shards.erase(shard);
                return {};
            case RecordType::mark: {
                if (record.payload.size() != sizeof(MarkPayload))
                    return nonsense(record, "a mark has the wrong length");
                MarkPayload mark;
                std::memcpy(&mark, record.payload.data(), sizeof mark);
                out_.boot = std::max<std::uint64_t>(out_.boot, mark.boot);
                out_.last_mark = {mark.boot, mark.number};
                if (mark.synced <= record.offset) out_.proven = std::max<std::uint64_t>(out_.proven, mark.synced);
                return {};
            }
        }
        return nonsense(record, "a record has an unknown type");
    }

    Status finish() {
        for (auto& [shard, state] : out_.shards) {
            auto& entries = state.entries;
            const LogIndex checkpoint = state.start.checkpoint_index;
            auto first = std::ranges::find_if(entries, [&](const RecoveredEntry& e) { return e.index > checkpoint; });
            entries.erase(entries.begin(), first);
            if (!entries.empty() && entries.front().index.value != checkpoint.value + 1) {
                return make_error(Errc::corrupt, "write-ahead log of ", path_, ": shard ", shard.value,
                                  " has its checkpoint at ", checkpoint.value, " and its first entry at ",
                                  entries.front().index.value, advice);
            }
        }
        return {};
    }

  private:
    Error nonsense(const Record& record, const std::string& what) const {
        return corrupt_log(path_, record.offset, what);
    }

    void forget_entries(ShardId shard) {
        for (auto& file : out_.files)
            file.highest.erase(shard);
    }

    Status start(ShardId shard, const Record& record) {
        ShardStart read;
        read.term = Term(record.header.term);
        MessageReader in(record.payload);
        shard_start_fields(in, read);
        if (!in.is_whole()) return nonsense(record, "a shard's start record is malformed");
        auto [found, is_new] = out_.shards.try_emplace(shard);
        auto& state = found->second;
        if (!is_new && (record.header.entry_type == 1 || state.start.incarnation != read.incarnation)) {
            state.entries.clear();
            forget_entries(shard);
        }
        state.start = std::move(read);
        return {};
    }

    Status entry(ShardId shard, const Record& record) {
        auto found = out_.shards.find(shard);
        if (found == out_.shards.end()) return nonsense(record, "an entry belongs to a shard without a start record");
        auto& entries = found->second.entries;
        const std::uint64_t index = record.header.index;
        if (index == 0) return nonsense(record, "an entry has index 0");
        if (!entries.empty()) {
            const std::uint64_t first = entries.front().index.value;
            const std::uint64_t last = entries.back().index.value;
            if (index > last + 1) return nonsense(record, concat("entry ", index, " follows entry ", last));
            if (index <= last) {
                // It supersedes. Below the first that we have: what it also supersedes stood in a file that is gone.
                entries.resize(index < first ? 0 : static_cast<std::size_t>(index - first));
                for (auto& file : out_.files)
                    file.supersede(shard, LogIndex(index));
            }
        }
        entries.push_back(
            {LogIndex(index),
             Term(record.header.term),
             record.header.entry_type,
             {out_.files.back().slot, sequence_, record.offset, record.header.length, record.previous_crc}});
        out_.files.back().highest[shard] = LogIndex(index);
        return {};
    }

    Recovery& out_;
    std::string path_;
    std::uint64_t sequence_ = 0;
};

// Takes files off the newest end as long as their opening was not finished, which was then never synced.
Status drop_torn_openings(std::map<std::uint64_t, OnDisk>& by_sequence, Recovery& out) {
    while (!by_sequence.empty()) {
        auto newest = std::prev(by_sequence.end());
        OnDisk& candidate = newest->second;
        // What a failed fsync left in the page cache is not on the disk: what we read here must be.
        candidate.file->drop_cache(0, 0);
        const std::uint32_t starts = candidate.header.start_count;
        auto got = TRY(scan(candidate, candidate.bytes, starts, [](const Record&) { return Status(); }));
        // An opening that was finished was synced, the file's length and the starts with it.
        const bool has_starts = got.records == starts;
        if (has_starts && candidate.bytes >= candidate.header.file_bytes) return {};
        if (TRY(proves_rot(candidate, has_starts ? got.offset - 1 : got.offset))) {
            return corrupt_log(
                candidate.path, got.offset,
                has_starts ? "the file was truncated" : "a shard's synced start record fails its checksum");
        }
        const std::uint64_t previous = candidate.header.previous_sequence;
        if (previous != 0 && !by_sequence.contains(previous)) {
            return corrupt_log(candidate.path, got.offset,
                               "a shard's start record fails its checksum, and the previous file (sequence ", previous,
                               ") is missing");
        }
        // It keeps its header until it is used again. That does no harm: its successor will name the file before it.
        out.spares.push_back({candidate.slot, candidate.bytes});
        by_sequence.erase(newest);
    }
    return {};
}

// Moves the files that make up the log out of `by_sequence`, oldest first.
Result<std::vector<OnDisk>> chain_of(std::map<std::uint64_t, OnDisk>& by_sequence) {
    std::vector<OnDisk> chain;
    if (by_sequence.empty()) return chain;
    const std::uint64_t oldest = std::prev(by_sequence.end())->second.header.oldest_sequence;
    std::uint64_t wanted = std::prev(by_sequence.end())->first;
    while (wanted >= oldest) {
        auto found = by_sequence.find(wanted);
        if (found == by_sequence.end()) {
            return make_error(Errc::corrupt, "write-ahead log: the file with sequence number ", wanted, ", which ",
                              chain.back().path, " follows, is missing", advice);
        }
        chain.push_back(std::move(found->second));
        by_sequence.erase(found);
        wanted = chain.back().header.previous_sequence;
        if (wanted == 0 && chain.back().header.sequence > oldest)
            return corrupt_log(chain.back().path, 0, "it has no predecessor, but older files are needed");
        if (wanted == 0) break;
    }
    std::ranges::reverse(chain);
    return chain;
}

// Up to the first record that was synced and does not check.
Status read_records(std::vector<OnDisk>& chain, Replay& replay, Recovery& out) {
    for (std::size_t i = 0; i < chain.size(); i++) {
        OnDisk& from = chain[i];
        const bool is_newest = i + 1 == chain.size();
        replay.begin_file(from);
        if (from.damaged) out.damaged_headers.emplace(from.slot, from.header);
        const std::uint64_t end = is_newest ? from.bytes : std::uint64_t{chain[i + 1].header.previous_end};
        auto got = TRY(scan(from, end, UINT32_MAX, [&](const Record& record) { return replay.take(record); }));
        if (!is_newest) {
            if (got.offset != end || got.crc != chain[i + 1].header.previous_crc) {
                return corrupt_log(from.path, got.offset,
                                   "a synced record fails its checksum (the file's data should end at offset ", end,
                                   ")");
            }
            continue;
        }
        if (TRY(proves_rot(from, got.offset))) {
            return corrupt_log(from.path, got.offset, "a synced record fails its checksum");
        }
        out.end = got.offset;
        out.crc = got.crc;
        out.header = from.header;
        out.file = std::move(from.file);
    }
    return {};
}

// Puts the log together from the files that have a header.
Status read_files(std::map<std::uint64_t, OnDisk>& by_sequence, Recovery& out) {
    // Damage there is told in the end: what the files before hold can be read all the same.
    Status opening = drop_torn_openings(by_sequence, out);
    auto chain = chain_of(by_sequence);
    if (!chain) return opening ? Status(std::move(chain).error()) : opening;
    for (auto& [sequence, rest] : by_sequence)
        out.spares.push_back({rest.slot, rest.bytes});

    Replay replay(out);
    const Status records = read_records(chain.value(), replay, out);
    const Status finished = replay.finish();
    if (!opening) return opening;
    return records ? finished : records;
}

}  // namespace

Result<WalDamage> check_files(os::Disk& disk, const std::string& dir, std::uint64_t sequence, std::uint64_t end,
                              const std::function<Status(std::uint64_t)>& pace) {
    std::map<std::uint64_t, OnDisk> by_sequence;
    for (const std::string& name : TRY(disk.list(dir))) {
        auto file = slot_of(name) ? disk.open(dir + '/' + name, os::OpenMode::read) : Error{Errc::not_found, name};
        if (!file && file.error().code == Errc::not_found) continue;
        OnDisk found;
        found.path = dir + '/' + name;
        found.file = TRY(std::move(file));
        found.bytes = TRY(found.file->size());
        if (const auto state = read_header(found); state && state.value() == HeaderState::valid)
            by_sequence.try_emplace(found.header.sequence, std::move(found));
    }
    for (std::uint64_t oldest = 1; sequence >= oldest;) {
        const auto at = by_sequence.find(sequence);
        if (at == by_sequence.end())
            return WalDamage{sequence, "write-ahead log " + dir + ": a file is missing, or has lost its header"};
        const OnDisk& from = at->second;
        from.file->drop_cache(0, 0);  // the disk is checked, not the page cache
        const auto got = scan(from, end, UINT32_MAX, [&pace](const Record& one) { return pace(one.header.length); });
        from.file->drop_cache(0, 0);
        if (!got && got.error().os_errno != EIO) return got.error();
        if (!got || got.value().offset != end || from.damaged)
            return WalDamage{sequence, "write-ahead log " + from.path + " fails its checksums"};
        oldest = std::max<std::uint64_t>(oldest, from.header.oldest_sequence);
        sequence = from.header.previous_sequence;
        end = from.header.previous_end;
    }
    return WalDamage();
}

Result<bool> ends_broken(const Recovery& log) {
    if (log.file == nullptr) return false;
    RecordHeader next;
    std::array<char, sizeof next> bytes{};
    const std::size_t got = TRY(log.file->read_at(log.end, bytes));
    // Every write takes zeros along up to its page's end. Behind that a file that is used again has what it held
    // before.
    const auto on_page = static_cast<std::size_t>(std::min<std::uint64_t>(round_up(log.end) - log.end, got));
    if (std::string_view(bytes.data(), on_page).find_first_not_of('\0') != std::string_view::npos) return true;
    if (got < sizeof next || on_page > 0) return false;
    std::memcpy(&next, bytes.data(), sizeof next);
    const auto shard = log.shards.find(ShardId(next.shard));
    return next.type == RecordType::entry && shard != log.shards.end() &&
           next.index == shard->second.last_index().value + 1;
}

Status recover(os::Disk& disk, const std::string& dir, os::OpenMode mode, Recovery& out) {
    std::map<std::uint64_t, OnDisk> by_sequence;
    std::vector<OnDisk> headless;
    for (const std::string& name : TRY(names_in(disk, dir))) {
        auto slot = slot_of(name);
        if (!slot) continue;
        OnDisk found;
        found.slot = *slot;
        found.path = slot_path(dir, *slot);
        found.file = TRY(disk.open(found.path, mode));
        found.bytes = TRY(found.file->size());
        found.file->drop_cache(0, records_at);
        out.slots = std::max(out.slots, *slot + 1);
        const HeaderState state = TRY(read_header(found));
        if (state != HeaderState::valid) {
            found.is_blank = state == HeaderState::blank;
            headless.push_back(std::move(found));
            continue;
        }
        const std::uint64_t sequence = found.header.sequence;
        out.sequence_max = std::max(out.sequence_max, sequence);
        auto [there, fresh] = by_sequence.try_emplace(sequence, std::move(found));
        if (!fresh) {
            return corrupt_log(slot_path(dir, *slot), 0, "it has the sequence number of " + there->second.path);
        }
    }
    Status whole = read_files(by_sequence, out);
    // One that the others need is missed among them, but nothing there names one that is newer than all of them. What
    // is written into a file begins with a mark: where the log has a later one, the file is older than the log's end.
    for (const OnDisk& file : headless) {
        const auto mark = TRY(first_mark(file));
        // A blank one without a mark was never opened as a part of a log, or not to the end.
        if (mark ? *mark >= out.last_mark : !file.is_blank)
            return corrupt_log(file.path, 0, "both copies of the file's header are damaged");
        out.spares.push_back({file.slot, file.bytes, !file.is_blank});
    }
    return whole;
}

}  // namespace weir::log::detail

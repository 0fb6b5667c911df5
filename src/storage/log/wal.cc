#include "log/wal.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/message.h"
#include "base/reason.h"
#include "log/detail/folder.h"
#include "log/detail/wal_format.h"
#include "log/detail/wal_recovery.h"
#include "record/json.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <optional>
#include <utility>

namespace weir::log {
namespace {

using namespace detail;

// Room that only marks may use, so that a log whose last file is full opens even where no other file can be made.
constexpr std::uint64_t reserve_bytes = page_bytes;
// As many files as one checkpoint sets free while events come as fast as they can. One that is removed costs the
// flusher 40 ms where freed blocks are discarded, and a new one in its stead half as much again for each flush.
constexpr std::size_t spares_max = 4;
constexpr std::uint64_t small_file_bytes = 4 * limits::mib;
// A file system turns a block that was only reserved into a written one at the first write, and the fdatasync behind it
// then costs half as much again (135 against 89 us measured). Zeros written ahead in one go spare most flushes that;
// writes of this size and more pay it themselves, for them doubling the bytes would be dearer.
constexpr std::uint64_t zero_ahead_bytes = limits::mib;
constexpr std::uint64_t zero_ahead_write_max = 256 * limits::kib;

const std::string& zeros() {
    static const std::string bytes(static_cast<std::size_t>(zero_ahead_bytes + page_bytes), '\0');
    return bytes;
}

std::string encode_start(const ShardStart& start) {
    std::string bytes;
    MessageWriter out(bytes);
    shard_start_fields(out, start);
    return bytes;
}

std::uint64_t payload_bytes(const WalEntry& entry) {
    std::uint64_t bytes = 0;
    for (const std::string_view piece : entry.payload)
        bytes += piece.size();
    return bytes;
}

RecordHeader header_of(RecordType type, ShardId shard = {}, Term term = {}) {
    return {0, 0, type, 0, shard.value, 0, term.value};
}

// Gives `header` its length, and its crc behind the record that has `crc`. Returns the new one.
std::uint32_t chain_record(RecordHeader& header, std::string_view payload, std::uint32_t crc) {
    header.length = static_cast<std::uint32_t>(payload.size());
    header.crc = crc32c(record_crc(crc, header), payload);
    return header.crc;
}

// What of a shard must be known to check and carry on.
struct ShardState {
    struct Run {
        LogIndex first;
        Term term;
    };
    ShardStart start;
    LogIndex last;          // its last entry, or its checkpoint
    std::vector<Run> runs;  // of the entries above the checkpoint, ascending

    std::optional<Term> term_at(LogIndex index) const {
        if (index == start.checkpoint_index) return start.checkpoint_term;
        if (index > last) return std::nullopt;
        for (auto run = runs.rbegin(); run != runs.rend(); ++run) {
            if (run->first <= index) return run->term;
        }
        return std::nullopt;
    }
    void add(LogIndex index, Term term) {
        while (!runs.empty() && runs.back().first >= index)
            runs.pop_back();
        if (runs.empty() || runs.back().term != term) runs.push_back({index, term});
        last = index;
    }
    void trim() {
        while (runs.size() > 1 && runs[1].first <= LogIndex(start.checkpoint_index.value + 1))
            runs.erase(runs.begin());
    }
};

class WalFiles final : public Wal {
  public:
    WalFiles(os::Disk& disk, std::string dir, WalOptions options)
        : disk_(disk), dir_(std::move(dir)), options_(options) {
        options_.file_bytes = round_up(std::max<std::uint64_t>(options_.file_bytes, records_at + 2 * reserve_bytes));
    }

    ~WalFiles() override { close(); }

    // Takes over what recovery found, makes its tail durable, and puts a mark behind it.
    Status start(Recovery recovered) {
        for (auto& [shard, found] : recovered.shards) {
            ShardState state{found.start, found.start.checkpoint_index, {}};
            for (const auto& entry : found.entries)
                state.add(entry.index, entry.term);
            shards_.emplace(shard, std::move(state));
        }
        recovered_ = std::move(recovered.shards);
        sequence_max_ = recovered.sequence_max;
        slots_ = recovered.slots;
        boot_ = recovered.boot + 1;
        // The process before may have died, in this same boot of the machine, before it made its files' names durable.
        TRY(disk_.sync_dir(dir_));
        for (const auto& spare : recovered.spares)
            TRY(keep_or_remove(spare));
        TRY(recovered.files.empty() ? roll(0) : resume(recovered));
        publish();
        return {};
    }

    // Before start(), which writes over the damage. `lost`: see find_lost_end().
    Status open_synced(Recovery& recovered, const std::optional<SyncedPlace>& lost) {
        if (!options_.notes_synced && !TRY(disk_.exists(synced_path(dir_)))) return {};
        auto opened = disk_.open(synced_path(dir_), os::OpenMode::create);
        if (!opened) return opened.error().code == Errc::disk_full ? Status() : Status(opened.error());
        synced_file_ = std::move(opened).value();
        lost_ = TRY(read_place(*synced_file_, lost_at));
        if (lost && (!lost_ || lost_->last() <= lost->last())) {
            lost_ = lost;
        } else if (lost && lost->ballot() > lost_->ballot()) {
            lost_->term = lost->term;
            lost_->vote = lost->vote;
        }
        if (!lost_) return {};
        TRY(write_place(*synced_file_, lost_at, *lost_));
        if (!recovered.shards.empty()) recovered.shards.begin()->second.lost_end = lost_->last();
        return synced_file_->sync();
    }

    // A node that forgot its vote could vote twice in a term.
    Status restore_vote() {
        if (!lost_ || recovered_.empty()) return {};
        auto& [shard, found] = *recovered_.begin();
        const Term term(lost_->term);
        if (term > found.start.term || (term == found.start.term && found.start.vote == 0)) {
            found.start.term = term;
            found.start.vote = lost_->vote;
            TRY(append_start(shard, found.start));
            TRY(sync());
        }
        return {};
    }

    void flush_synced() override {
        if (!is_synced_file_dirty_.exchange(false)) return;
        // By name, because the flusher may replace synced_file_. After an error the file stays behind the log.
        if (const auto file = disk_.open(synced_path(dir_), os::OpenMode::write)) (void)file.value()->sync();
    }

    WalDamage find_damage(WalDamage known, bool in_all_files) override {
        if (in_all_files && synced_file_) (void)restore_synced();
        if (known.sequence < files_.front().sequence) known = {};
        for (auto live = files_.rbegin(); live != files_.rend() && live->sequence > known.sequence; ++live) {
            const std::string path = slot_path(dir_, live->slot);
            const auto file = disk_.open(path, os::OpenMode::read);
            const auto size = file ? file.value()->size() : file.error();
            if (size ? size.value() < live->bytes : size.error().code == Errc::not_found)
                return {live->sequence, "write-ahead log " + path + (size ? " was cut" : " is missing")};
            if (!in_all_files) break;
        }
        return known;
    }

    Result<bool> leave_files(std::uint64_t sequence) override {
        TRY(check_alive());
        damaged_up_to_ = std::max(damaged_up_to_, sequence);
        const bool is_needed = std::ranges::any_of(
            files_, [&](const LiveFile& file) { return file.sequence <= sequence && needed_by(file); });
        if (files_.front().sequence <= sequence && (files_.back().sequence <= sequence || !is_needed)) {
            TRY(roll(0));
            note_synced();
            publish();
        }
        return files_.front().sequence > sequence;
    }

    Result<std::uint64_t> remove_spares() override {
        for (const SpareFile& spare : std::exchange(spares_, {}))
            TRY(keep_or_remove({spare.slot, spare.bytes, true}));
        return files_.back().sequence;
    }

    const std::map<ShardId, RecoveredShard>& recovered() const override { return recovered_; }
    void forget_recovered() override { recovered_.clear(); }

    Status append(const std::vector<WalEntry>& entries, std::vector<WalPlace>& places) override {
        places.clear();
        if (entries.empty()) return {};
        const std::uint64_t bytes = TRY(check_entries(entries));
        TRY(make_room(bytes));
        TRY(write_entries(entries, places));
        for (const auto& entry : entries) {
            auto& shard = shards_.at(entry.shard);
            if (entry.index <= shard.last)
                for (LiveFile& file : files_)
                    file.supersede(entry.shard, entry.index);
            shard.add(entry.index, entry.term);
            files_.back().highest[entry.shard] = entry.index;
        }
        publish();
        return {};
    }

    Status append_start(ShardId shard, const ShardStart& start) override {
        if (start.membership.size() > membership_bytes_max) {
            return make_error(Errc::too_large, "a shard's membership of ", start.membership.size(), " bytes");
        }
        auto found = shards_.find(shard);
        const bool is_same = found != shards_.end() && found->second.start.incarnation == start.incarnation;
        if (is_same && start.checkpoint_index < found->second.start.checkpoint_index) {
            return make_error(Errc::invalid_argument, "a checkpoint of shard ", shard.value,
                              " is older than the previous one");
        }
        // Entries above a checkpoint that was installed from elsewhere follow it only where its entry is ours too.
        const bool keeps = is_same && found->second.term_at(start.checkpoint_index) == start.checkpoint_term;
        const std::string payload = encode_start(start);
        RecordHeader header = header_of(RecordType::start, shard, start.term);
        header.entry_type = keeps ? 0 : 1;
        TRY(write_one(header, payload));
        if (keeps) {
            found->second.start = start;
            found->second.last = std::max(found->second.last, start.checkpoint_index);
            found->second.trim();
        } else {
            forget_entries(shard);
            shards_[shard] = ShardState{start, start.checkpoint_index, {}};
        }
        publish();
        return {};
    }

    Status append_tombstone(ShardId shard) override {
        if (!shards_.contains(shard)) {
            return make_error(Errc::not_found, "the write-ahead log has no shard ", shard.value);
        }
        TRY(write_one(header_of(RecordType::tombstone, shard), {}));
        forget_entries(shard);
        shards_.erase(shard);
        publish();
        return {};
    }

    Status sync() override {
        TRY(check_alive());
        if (end_ == synced_ && !is_dirty_) return {};
        TRY(sync_file(*file_));
        synced_ = end_;
        is_dirty_ = false;
        // The kernel caches the zeros in pieces of up to a megabyte, and a small write would dirty a whole piece.
        if (std::exchange(has_zeroed_, false)) file_->drop_cache(round_up(end_), zero_ahead_bytes);
        note_synced();
        return {};
    }

    std::uint64_t bytes_in_use() const override { return in_use_.load(std::memory_order_relaxed); }

    bool wants_checkpoint(ShardId& which) const override {
        const std::int32_t pinning = pinning_.load(std::memory_order_relaxed);
        if (pinning < 0 || bytes_in_use() <= options_.wal_bytes) return false;
        which = ShardId(static_cast<std::uint16_t>(pinning));
        return true;
    }

  private:
    Status restore_synced() {
        if (TRY(disk_.exists(synced_path(dir_)))) return {};
        synced_file_ = TRY(disk_.open(synced_path(dir_), os::OpenMode::create));
        if (lost_) TRY(write_place(*synced_file_, lost_at, *lost_));
        note_synced();
        return disk_.sync_dir(dir_);
    }

    void note_synced() {
        if (!synced_file_ || shards_.empty()) return;
        const ShardState& shard = shards_.begin()->second;
        const SyncedPlace now{files_.back().sequence,  synced_,
                              shard.start.incarnation, shard.start.term.value,
                              shard.start.vote,        shard.term_at(shard.last).value_or(Term()).value,
                              shard.last.value,        {}};
        // A write that fails leaves the file behind the log, which is safe.
        (void)write_place(*synced_file_, synced_at, now);
        if (lost_ && now.last() >= lost_->last() && now.ballot() >= lost_->ballot() &&
            write_place(*synced_file_, lost_at, {}))
            lost_.reset();
        is_synced_file_dirty_ = true;
    }

    // --- opening and closing

    Status resume(Recovery& recovered) {
        files_.assign(recovered.files.begin(), recovered.files.end());
        file_ = std::move(recovered.file);
        seed(recovered.header);
        end_ = recovered.end;
        crc_ = recovered.crc;
        zeroed_ = end_;
        // Nothing says that what we read is on the disk: the process before may have died between a write and its
        // flush, or because of a flush that failed. Written again it is dirty again, and this sync means it.
        std::string buffer;
        // From 0, the header too, where no mark proves anything.
        for (std::uint64_t at = recovered.proven; at < end_; at += buffer.size()) {
            buffer.resize(static_cast<std::size_t>(std::min<std::uint64_t>(window_bytes, end_ - at)));
            if (TRY(file_->read_at(at, buffer)) != buffer.size()) {
                return make_error(Errc::io, "write-ahead log ", slot_path(dir_, files_.back().slot),
                                  " was truncated while it was being read");
            }
            TRY(write_bytes(*file_, at, buffer));
        }
        // In each file that is needed: without its other copy the log could not be read.
        for (const auto& [slot, header] : recovered.damaged_headers) {
            const auto file = TRY(disk_.open(slot_path(dir_, slot), os::OpenMode::write));
            TRY(write_bytes(*file, 0, header_pages(header)));
            TRY(sync_file(*file));
        }
        TRY(sync_file(*file_));
        synced_ = end_;
        if (end_ + mark_bytes > files_.back().bytes) {
            // Not even the reserve is left. The new file's header carries the boot.
            return roll(0);
        }
        TRY(write_mark(false));
        return sync();
    }

    // Leaves the log such that what was synced last is proven to have been.
    void close() {
        if (failed_ || file_ == nullptr) return;
        if (!sync() || end_ + mark_bytes > files_.back().bytes) return;
        if (write_mark(options_.closes_in_peace)) (void)file_->sync();
    }

    Status check_alive() const {
        if (failed_) return Error{Errc::io, "an earlier write to the write-ahead log failed; the process must exit"};
        return {};
    }

    // Passes `status` on; anything but a full disk is the end of this object.
    Status fatal_unless_full(Status status) {
        if (!status && status.error().code != Errc::disk_full) failed_ = true;
        return status;
    }

    Status sync_file(os::File& file) {
        auto status = file.sync();
        if (status) return status;
        failed_ = true;
        // Even where the reason was a full disk: the kernel may have dropped the bytes.
        Error error = std::move(status).error();
        error.code = Errc::io;
        return error;
    }

    // --- which files are needed

    std::optional<ShardId> needed_by(const LiveFile& file) const {
        for (const auto& [shard, index] : file.highest) {
            auto found = shards_.find(shard);
            if (found != shards_.end() && index > found->second.start.checkpoint_index) return shard;
        }
        return std::nullopt;
    }

    void publish() {
        std::uint64_t bytes = 0;
        std::optional<ShardId> pinning;
        for (const LiveFile& file : files_) {
            if (!pinning) pinning = needed_by(file);
            if (pinning || &file == &files_.back()) bytes += file.bytes;
        }
        in_use_.store(bytes, std::memory_order_relaxed);
        pinning_.store(pinning ? pinning->value : -1, std::memory_order_relaxed);
    }

    void forget_entries(ShardId shard) {
        for (auto& file : files_)
            file.highest.erase(shard);
    }

    Status keep_or_remove(const SpareFile& spare) {
        // A power cut while a damaged one is opened anew could leave it without a header and without what proves that
        // it is not needed.
        if (spare.bytes == options_.file_bytes && !spare.is_damaged && spares_.size() < spares_max) {
            spares_.push_back(spare);
            return {};
        }
        // A file that is still there after a power cut is found spare again.
        auto removed = disk_.remove(slot_path(dir_, spare.slot));
        if (!removed && removed.error().code == Errc::not_found) return {};
        return removed;
    }

    // --- rolling

    Status make_room(std::uint64_t bytes) {
        TRY(check_alive());
        if (!must_roll_ && end_ + mark_bytes + bytes + reserve_bytes <= files_.back().bytes) return {};
        return roll(bytes);
    }

    struct Opened {
        SpareFile slot;
        std::unique_ptr<os::File> file;
    };

    Result<Opened> open_next(std::uint64_t bytes) {
        std::erase_if(spares_, [this](const SpareFile& one) {
            const auto is_there = disk_.exists(slot_path(dir_, one.slot));
            return is_there && !is_there.value();
        });
        auto spare = std::ranges::find_if(spares_, [&](const SpareFile& s) { return s.bytes >= bytes; });
        if (spare != spares_.end()) {
            Opened opened{*spare, TRY(disk_.open(slot_path(dir_, spare->slot), os::OpenMode::write))};
            spares_.erase(spare);
            return opened;
        }
        Opened opened{{slots_, bytes}, nullptr};
        const std::string path = slot_path(dir_, slots_);
        opened.file = TRY(disk_.open(path, os::OpenMode::create_new));
        slots_++;
        has_new_name_ = true;
        auto allocated = opened.file->allocate(bytes);
        if (!allocated) {
            (void)disk_.remove(path);  // blank as it is, the next start would take it for a spare or remove it
            return std::move(allocated).error();
        }
        return opened;
    }

    // A nearly full disk gets small files, or the log would take the room that apply and a DROP need.
    std::uint64_t next_file_bytes() {
        if (options_.file_bytes <= small_file_bytes) return options_.file_bytes;
        const auto free_bytes = disk_.free_bytes(dir_);
        return free_bytes && free_bytes.value() < 3 * options_.file_bytes ? small_file_bytes : options_.file_bytes;
    }

    // Goes on in another file with room for `bytes`. The order is the point: what the old file holds is durable before
    // the new header says where it was left; the new header and every shard's start are durable before anything stands
    // behind them, and before any older file is given up on their word.
    Status roll(std::uint64_t bytes) {
        std::uint64_t starts_bytes = 0;
        std::vector<std::pair<ShardId, std::string>> starts;
        for (const auto& [shard, state] : shards_) {
            starts.emplace_back(shard, encode_start(state.start));
            starts_bytes += sizeof(RecordHeader) + starts.back().second.size();
        }
        const std::uint64_t wanted = round_up(records_at + starts_bytes + mark_bytes + bytes + reserve_bytes);
        auto opened = open_next(std::max(next_file_bytes(), wanted));
        if (!opened) return fatal_unless_full(std::move(opened).error());
        Opened next = std::move(opened).value();
        if (file_ != nullptr) TRY(sync());

        FileHeader header = next_header(next.slot.bytes, static_cast<std::uint32_t>(starts.size()));
        std::string head = header_pages(header);
        std::uint32_t crc = chain_seed(header);
        for (const auto& [shard, payload] : starts) {
            RecordHeader record = header_of(RecordType::start, shard, shards_.at(shard).start.term);
            crc = chain_record(record, payload, crc);
            head.append(bytes_of(record)).append(payload);
        }
        const std::uint64_t end = head.size();
        head.resize(static_cast<std::size_t>(round_up(end)), '\0');
        auto written = write_bytes(*next.file, 0, head);
        if (!written) {
            // The disk may hold a whole header that says where the old file was left: that must stay true.
            must_roll_ = file_ != nullptr;
            spares_.push_back(next.slot);
            return fatal_unless_full(std::move(written));
        }
        TRY(sync_file(*next.file));
        const bool is_new = has_new_name_;
        if (is_new) TRY(fatal(disk_.sync_dir(dir_)));
        has_new_name_ = false;

        file_ = std::move(next.file);
        seed(header);
        must_roll_ = false;
        end_ = synced_ = end;
        crc_ = crc;
        zeroed_ = is_new ? head.size() : next.slot.bytes;
        files_.push_back({next.slot.slot, header.sequence, next.slot.bytes, {}});
        while (files_.front().sequence < header.oldest_sequence) {
            const LiveFile& old = files_.front();
            TRY(fatal(keep_or_remove({old.slot, old.bytes, old.sequence <= damaged_up_to_})));
            files_.pop_front();
        }
        return {};
    }

    Status fatal(Status status) {
        if (!status) failed_ = true;
        return status;
    }

    FileHeader next_header(std::uint64_t file_bytes, std::uint32_t start_count) {
        FileHeader header;
        std::memcpy(header.magic, file_magic.data(), file_magic.size());
        header.version = format_version;
        header.sequence = ++sequence_max_;  // a number whose header failed to be written is never used again
        header.boot = boot_;
        header.file_bytes = file_bytes;
        header.start_count = start_count;
        const auto needed =
            std::ranges::find_if(files_, [this](const LiveFile& file) { return needed_by(file).has_value(); });
        header.oldest_sequence = needed == files_.end() ? sequence_max_ : needed->sequence;
        if (!files_.empty()) {
            header.previous_sequence = files_.back().sequence;
            header.previous_end = end_;
            header.previous_crc = crc_;
        }
        header.crc = header_crc(header);
        return header;
    }

    static std::string header_pages(const FileHeader& header) {
        std::string pages(static_cast<std::size_t>(records_at), '\0');
        const std::string_view bytes = bytes_of(header);
        bytes.copy(pages.data(), bytes.size());
        bytes.copy(pages.data() + second_header_at, bytes.size());
        return pages;
    }

    void seed(const FileHeader& header) {
        mark_key_ = mark_key(header);
        marked_synced_ = 0;
    }

    // --- writing records

    Result<std::uint64_t> check_entries(const std::vector<WalEntry>& entries) {
        std::uint64_t bytes = 0;
        std::map<ShardId, LogIndex> last;
        for (const auto& entry : entries) {
            auto found = shards_.find(entry.shard);
            if (found == shards_.end()) {
                return make_error(Errc::invalid_argument, "an entry of shard ", entry.shard.value,
                                  ", which has no start record");
            }
            const auto& state = found->second;
            LogIndex& before = last.try_emplace(entry.shard, state.last).first->second;
            if (entry.index <= state.start.checkpoint_index || entry.index.value > before.value + 1) {
                return make_error(Errc::invalid_argument, "entry ", entry.index.value, " of shard ", entry.shard.value,
                                  " cannot follow entry ", before.value, " and checkpoint ",
                                  state.start.checkpoint_index.value);
            }
            before = entry.index;
            const std::uint64_t length = payload_bytes(entry);
            if (length > limits::entry_bytes_max) return make_error(Errc::too_large, "an entry of ", length, " bytes");
            bytes += sizeof(RecordHeader) + length;
        }
        return bytes;
    }

    struct MarkRecord {
        RecordHeader header;
        MarkPayload payload;
    };
    static_assert(sizeof(MarkRecord) == mark_bytes);

    // The mark that goes in front of the next record, chained; nullopt where the last one still says it all.
    std::optional<MarkRecord> next_mark(std::uint32_t& crc) {
        if (!must_mark_ && marked_synced_ == synced_) return std::nullopt;
        return make_mark(crc, false);
    }

    MarkRecord make_mark(std::uint32_t& crc, bool is_last) {
        MarkRecord mark{header_of(RecordType::mark), {}};
        mark.header.entry_type = is_last ? 1 : 0;
        std::memcpy(mark.payload.magic, mark_magic.data(), mark_magic.size());
        mark.payload.boot = boot_;
        mark.payload.number = ++marks_;
        mark.payload.synced = synced_;
        mark.payload.check = mark_check(mark_key_, mark.payload, end_);
        crc = chain_record(mark.header, bytes_of(mark.payload), crc);
        return mark;
    }

    Status write_mark(bool is_last) {
        std::uint32_t crc = crc_;
        const MarkRecord mark = make_mark(crc, is_last);
        std::vector<std::string_view> pieces{bytes_of(mark)};
        return write(pieces, mark_bytes, crc, true);
    }

    Status write_one(RecordHeader header, std::string_view payload) {
        TRY(make_room(sizeof header + payload.size()));
        std::uint32_t crc = crc_;
        const auto mark = next_mark(crc);
        crc = chain_record(header, payload, crc);
        std::vector<std::string_view> pieces;
        if (mark) pieces.push_back(bytes_of(*mark));
        pieces.push_back(bytes_of(header));
        pieces.push_back(payload);
        return write(pieces, (mark ? mark_bytes : 0) + sizeof header + payload.size(), crc, mark.has_value());
    }

    Status write_entries(const std::vector<WalEntry>& entries, std::vector<WalPlace>& places) {
        std::uint32_t crc = crc_;
        const auto mark = next_mark(crc);
        std::uint64_t at = end_ + (mark ? mark_bytes : 0);
        std::vector<RecordHeader> headers(entries.size());
        std::vector<std::string_view> pieces;
        if (mark) pieces.push_back(bytes_of(*mark));
        places.reserve(entries.size());
        for (std::size_t i = 0; i < entries.size(); i++) {
            const WalEntry& entry = entries[i];
            RecordHeader& header = headers[i];
            header = header_of(RecordType::entry, entry.shard, entry.term);
            const std::uint64_t length = payload_bytes(entry);
            header.length = static_cast<std::uint32_t>(length);
            header.entry_type = entry.entry_type;
            header.index = entry.index.value;
            places.push_back({files_.back().slot, files_.back().sequence, at, header.length, crc});
            crc = record_crc(crc, header);
            pieces.push_back(bytes_of(header));
            for (auto piece : entry.payload) {
                crc = crc32c(crc, piece);
                pieces.push_back(piece);
            }
            header.crc = crc;
            at += sizeof header + length;
        }
        auto status = write(pieces, at - end_, crc, mark.has_value());
        if (!status) places.clear();
        return status;
    }

    // Puts `pieces` (`bytes` in all) at the end and, behind them, zeros: to the page's end, so that a page of a file
    // used again need not be read in before a part of it is overwritten, or further (see zero_ahead_bytes).
    Status write(std::vector<std::string_view>& pieces, std::uint64_t bytes, std::uint32_t crc, bool has_mark) {
        const std::uint64_t end = end_ + bytes;
        std::uint64_t filled = std::min(round_up(end), files_.back().bytes);
        CHECK(end <= filled);
        const bool is_ahead = end > zeroed_ && bytes < zero_ahead_write_max;
        if (is_ahead) filled = std::min(round_up(end) + zero_ahead_bytes, files_.back().bytes);
        if (filled > end) pieces.push_back(std::string_view(zeros()).substr(0, static_cast<std::size_t>(filled - end)));
        auto status = file_->write_at(end_, pieces);
        if (!status) {
            // Some of it may stand there, whole and chained: the next write must not continue it by accident, and until
            // there is one a restart had better not find what the caller was told is not there.
            must_mark_ = true;
            is_dirty_ = true;
            if (status.error().code == Errc::disk_full) (void)write_bytes(*file_, end_, bytes_of(RecordHeader()));
            return fatal_unless_full(std::move(status));
        }
        if (has_mark) {
            must_mark_ = false;
            marked_synced_ = synced_;
        }
        end_ = end;
        crc_ = crc;
        zeroed_ = std::max(zeroed_, filled);
        has_zeroed_ = has_zeroed_ || is_ahead;
        return {};
    }

    os::Disk& disk_;
    const std::string dir_;
    WalOptions options_;
    std::map<ShardId, RecoveredShard> recovered_;
    std::map<ShardId, ShardState> shards_;
    std::deque<LiveFile> files_;  // oldest first; the last is written to
    std::vector<SpareFile> spares_;
    std::uint32_t slots_ = 0;  // the next new file's
    std::uint64_t sequence_max_ = 0;
    std::uint64_t damaged_up_to_ = 0;  // files up to this sequence are not used again
    std::uint64_t boot_ = 0;
    std::uint64_t marks_ = 0;  // made since the opening

    std::unique_ptr<os::File> file_;  // files_.back()
    std::uint64_t mark_key_ = 0;
    std::uint64_t end_ = 0;            // where the next record goes
    std::uint32_t crc_ = 0;            // of the last record
    std::uint64_t synced_ = 0;         // durable up to here
    std::uint64_t marked_synced_ = 0;  // what the last mark said
    std::uint64_t zeroed_ = 0;         // blocks below are written ones
    bool has_zeroed_ = false;          // ahead, since the last sync
    bool is_dirty_ = false;            // a write that failed left something
    bool has_new_name_ = false;        // a file was made since the folder was synced
    bool must_mark_ = false;           // a write failed: what follows needs a new chain
    bool must_roll_ = false;           // a header that names this file's end may be on disk: nothing goes behind it
    bool failed_ = false;

    std::unique_ptr<os::File> synced_file_;  // null: there is none
    std::optional<SyncedPlace> lost_;
    std::atomic<bool> is_synced_file_dirty_{false};

    std::atomic<std::uint64_t> in_use_{0};
    std::atomic<std::int32_t> pinning_{-1};
};

Result<std::optional<SyncedPlace>> read_synced(os::Disk& disk, const std::string& dir) {
    if (!TRY(disk.exists(synced_path(dir)))) return std::optional<SyncedPlace>();
    return read_place(*TRY(disk.open(synced_path(dir), os::OpenMode::read)), synced_at);
}

// What was synced, if the log ends before it.
Result<std::optional<SyncedPlace>> find_lost_end(os::Disk& disk, const std::string& dir, const Recovery& log) {
    const std::optional<SyncedPlace> synced = TRY(read_synced(disk, dir));
    using Place = std::pair<std::uint64_t, std::uint64_t>;
    const bool is_lost = synced && Place(log.header.sequence, log.end) < Place(synced->sequence, synced->offset);
    return is_lost ? synced : std::nullopt;
}

std::string describe_lost_end(const std::string& dir, const Recovery& log, const SyncedPlace& synced) {
    return concat("write-ahead log ", log.files.empty() ? dir : slot_path(dir, log.files.back().slot), ", offset ",
                  log.end, ": the log ends here, but it was synced up to index ", synced.last_index,
                  ", so acknowledged events may be damaged");
}

Result<std::unique_ptr<Wal>> open_recovered(os::Disk& disk, std::string dir, const WalOptions& options,
                                            Recovery recovered) {
    std::optional<SyncedPlace> lost = TRY(find_lost_end(disk, dir, recovered));
    // The loss of a mark is none.
    if (lost && !options.may_lose_end && !recovered.shards.empty() &&
        recovered.shards.begin()->second.last_index() >= lost->last().index)
        lost.reset();
    if (lost && !options.may_lose_end) {
        return with_reason(Reason::has_advice,
                           make_error(Errc::corrupt, describe_lost_end(dir, recovered, *lost),
                                      ". To fix it: restore a backup, or go on without them: rm ", synced_path(dir)));
    }
    TRY(disk.make_dirs(dir));
    auto wal = std::make_unique<WalFiles>(disk, std::move(dir), options);
    TRY(wal->open_synced(recovered, lost));
    TRY(wal->start(std::move(recovered)));
    TRY(wal->restore_vote());
    return std::unique_ptr<Wal>(std::move(wal));
}

}  // namespace

Result<WalDamage> scrub_wal(os::Disk& disk, const std::string& dir, const std::function<Status(std::uint64_t)>& pace) {
    const std::optional<SyncedPlace> synced = TRY(read_synced(disk, dir));
    return synced ? check_files(disk, dir, synced->sequence, synced->offset, pace) : WalDamage();
}

bool can_restart_wal(os::Disk& disk, const std::string& dir) {
    const auto synced = read_synced(disk, dir);
    return synced && synced.value();
}

Status restart_wal(os::Disk& disk, const std::string& dir, ShardId shard, const WalOptions& options) {
    const std::optional<SyncedPlace> synced = TRY(read_synced(disk, dir));
    if (!synced) return make_error(Errc::corrupt, synced_path(dir), " is missing or damaged");
    for (const std::string& name : TRY(disk.list(dir)))
        if (name.ends_with(".wal")) TRY(disk.remove(dir + '/' + name));
    const auto wal = TRY(open_recovered(disk, dir, options, {}));
    TRY(wal->append_start(shard, {synced->incarnation, Term(synced->term), synced->vote, {}, {}, {}}));
    return wal->sync();
}

Result<std::unique_ptr<Wal>> Wal::open(os::Disk& disk, std::string dir, WalOptions options, const MayStart& may_start) {
    Recovery recovered;
    TRY(recover(disk, dir, os::OpenMode::write, recovered));
    if (may_start) TRY(may_start(recovered.shards));
    return open_recovered(disk, std::move(dir), options, std::move(recovered));
}

Status read_wal(os::Disk& disk, const std::string& dir, WalContents& found) {
    Recovery recovered;
    Status whole = recover(disk, dir, os::OpenMode::read, recovered);
    found = {std::move(recovered.shards), "", "", false, {}, {}};
    TRY(std::move(whole));
    for (const auto& [slot, header] : recovered.damaged_headers)
        found.damaged_headers.push_back(slot_path(dir, slot));
    for (const auto& spare : recovered.spares) {
        if (spare.is_damaged) found.damaged_spares.push_back(slot_path(dir, spare.slot));
    }
    if (TRY(ends_broken(recovered)))
        found.broken_at = concat(slot_path(dir, recovered.files.back().slot), ", offset ", recovered.end);
    const auto lost = TRY(find_lost_end(disk, dir, recovered));
    if (lost && (found.shards.empty() || found.shards.begin()->second.last_index() < lost->last().index))
        found.lost_end = describe_lost_end(dir, recovered, *lost);
    found.closed_in_peace = recovered.closed_in_peace;
    return {};
}

Result<std::string> read_entry(os::Disk& disk, const std::string& dir, const WalPlace& place) {
    const std::string path = slot_path(dir, place.slot);
    if (place.length > limits::entry_bytes_max) {
        return make_error(Errc::invalid_argument, "an entry of ", place.length, " bytes in ", path);
    }
    auto file = TRY(disk.open(path, os::OpenMode::read));
    std::string payload;
    payload.reserve(place.length +
                    record::JsonDecoder::padding_bytes);  // whoever decodes it: no copy of 60 MB for that
    payload.resize(place.length);
    RecordHeader header;
    const bool is_whole = TRY(read_struct(*file, place.offset, header)) &&
                          TRY(file->read_at(place.offset + sizeof header, payload)) == payload.size();
    if (is_whole && header.type == RecordType::entry && header.length == place.length &&
        crc32c(record_crc(place.previous_crc, header), payload) == header.crc) {
        return payload;
    }
    // Only now: is it still the file that it was?
    FileHeader opened;
    for (std::uint64_t copy : {std::uint64_t{0}, second_header_at}) {
        if (TRY(read_struct(*file, copy, opened)) && is_intact(opened) && opened.sequence != place.sequence) {
            return make_error(Errc::not_found, "the entry at offset ", place.offset, " of ", path,
                              " has been overwritten");
        }
    }
    return with_reason(
        Reason::bad_file,
        make_error(Errc::corrupt, "write-ahead log ", path, ", offset ", place.offset,
                   ": an entry fails its checksum; restore this node from a backup or let it join its cluster again"),
        path);
}

}  // namespace weir::log

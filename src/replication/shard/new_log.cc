#include "shard/new_log.h"

#include "base/limits.h"
#include "base/message.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <string_view>

namespace weir::shard {
namespace {

// Above any term, and any member's id, that the old log can have reached on nodes that this one did not hear from.
constexpr std::uint64_t new_log_leap = 100'000;
constexpr std::size_t rest_head_bytes = sizeof(le64) + 1 + sizeof(le32);

struct RestEntry {
    Term term;
    consensus::EntryType type = consensus::EntryType::command;
    std::string payload;
};

// Calls `take` for each entry of the file, one in memory at a time. A missing file has none.
Status read_log_rest(os::Disk& disk, const std::string& path, const std::function<Status(const RestEntry&)>& take) {
    if (!TRY(disk.exists(path))) return {};
    const auto file = TRY(disk.open(path, os::OpenMode::read));
    Error damaged{Errc::corrupt, path + " is damaged: use another backup"};
    for (std::uint64_t at = 0, size = TRY(file->size()); at < size;) {
        std::array<char, rest_head_bytes> head{};
        if (TRY(file->read_at(at, head)) < head.size()) return damaged;
        WireReader in(std::string_view(head.data(), head.size()));
        RestEntry entry{Term(in.u64()), static_cast<consensus::EntryType>(in.u8()), {}};
        const std::uint32_t bytes = in.u32();
        if (bytes > limits::entry_bytes_max) return damaged;
        entry.payload.resize(bytes);
        if (TRY(file->read_at(at + head.size(), entry.payload)) < bytes) return damaged;
        TRY(take(entry));
        at += head.size() + bytes;
    }
    return {};
}

Status append_to_log(log::Wal& wal, ShardId shard, LogIndex index, Term term, consensus::EntryType type,
                     std::string_view payload) {
    std::vector<log::WalPlace> places;
    return wal.append({{shard, index, term, static_cast<std::uint8_t>(type), {payload}}}, places);
}

Result<LogEnd> end_of(os::Disk& disk, const std::string& data_dir, const log::RecoveredShard& own) {
    if (own.last_index().value == 0) return make_error(Errc::not_found, data_dir, " has no write-ahead log");
    const auto is_change = [](const log::RecoveredEntry& entry) {
        return entry.entry_type == static_cast<std::uint8_t>(consensus::EntryType::change);
    };
    const auto change = std::find_if(own.entries.rbegin(), own.entries.rend(), is_change);
    std::string members = own.start.membership;
    if (change != own.entries.rend()) members = TRY(log::read_entry(disk, data_dir + "/wal", change->place));
    const Term term = own.entries.empty() ? own.start.checkpoint_term : own.entries.back().term;
    return LogEnd{own.last_index(), term, TRY(consensus::Membership::decode(members))};
}

}  // namespace

std::uint32_t log_number_of(std::uint64_t random) {
    return static_cast<std::uint32_t>(random % 999'999'999 + 1);
}

std::string rest_entry_head(const log::RecoveredEntry& entry, std::size_t payload_bytes) {
    std::string head;
    MessageWriter out(head);
    out(entry.term, entry.entry_type, static_cast<std::uint32_t>(payload_bytes));
    return head;
}

Status write_log_rest(os::Disk& disk, const std::string& wal_dir, const std::vector<log::RecoveredEntry>& entries,
                      const std::string& dir) {
    const auto file = TRY(disk.open(concat(dir, '/', log_rest_file), os::OpenMode::create_new));
    std::uint64_t at = 0;
    for (const log::RecoveredEntry& entry : entries) {
        const std::string payload = TRY(log::read_entry(disk, wal_dir, entry.place));
        const std::string head = rest_entry_head(entry, payload.size());
        const std::string_view pieces[] = {head, payload};
        TRY(file->write_at(at, pieces));
        at += head.size() + payload.size();
    }
    return {};
}

Status read_rest_commands(os::Disk& disk, const std::string& dir,
                          const std::function<Status(std::string_view entry)>& take) {
    return read_log_rest(disk, concat(dir, '/', log_rest_file), [&take](const RestEntry& entry) {
        return entry.type == consensus::EntryType::command ? take(entry.payload) : Status();
    });
}

Status read_rest_entries(os::Disk& disk, const std::string& dir,
                         const std::function<Status(Term, std::optional<std::string_view> command)>& take) {
    return read_log_rest(disk, concat(dir, '/', log_rest_file), [&take](const RestEntry& entry) {
        return entry.type == consensus::EntryType::command ? take(entry.term, entry.payload)
                                                           : take(entry.term, std::nullopt);
    });
}

Result<LogIndex> install_backup(os::Disk& disk, const std::string& data_dir, CopyManifest manifest,
                                std::uint64_t incarnation, std::uint32_t log_number, std::string_view first_entry) {
    const std::string rest = concat(incoming_dir(data_dir), "/files/", log_rest_file);
    LogIndex end = manifest.point.index;
    Term last_term = manifest.point.term;
    TRY(read_log_rest(disk, rest, [&](const RestEntry& entry) {
        end.value++;
        last_term = entry.term;
        return Status();
    }));
    consensus::Membership alone{{{1, consensus::GroupOptions().address}}};
    alone.logs = manifest.members.logs;
    alone.logs.push_back({log_number, end});
    manifest.members = alone;
    const auto continue_log = [&](log::Wal& wal) -> Status {
        LogIndex index = manifest.point.index;
        const Term term(last_term.value + new_log_leap);
        TRY(wal.append_start(manifest.shard, {incarnation, term, 0, alone.encode(), index, manifest.point.term}));
        TRY(read_log_rest(disk, rest, [&](const RestEntry& entry) {
            index.value++;
            if (entry.type == consensus::EntryType::command)
                return append_to_log(wal, manifest.shard, index, entry.term, entry.type, entry.payload);
            return append_to_log(wal, manifest.shard, index, entry.term, consensus::EntryType::barrier,
                                 {});  // no old membership
        }));
        if (!first_entry.empty())
            TRY(append_to_log(wal, manifest.shard, LogIndex(end.value + 1), term, consensus::EntryType::command,
                              first_entry));
        return wal.sync();
    };
    TRY(mark_complete(disk, incoming_dir(data_dir), manifest));
    TRY(install_copy(disk, data_dir, manifest.shard, {}, incarnation, continue_log));
    return end;
}

Result<LogEnd> read_log_end(os::Disk& disk, const std::string& data_dir, ShardId shard) {
    log::WalContents found;
    TRY(log::read_wal(disk, data_dir + "/wal", found));
    return end_of(disk, data_dir, found.shards[shard]);
}

Status force_only_voter(os::Disk& disk, const std::string& data_dir, const std::string& address,
                        const consensus::Roster& roster, std::uint32_t log_number, ShardId shard) {
    const auto wal = TRY(log::Wal::open(disk, data_dir + "/wal", {.closes_in_peace = false}));
    std::map<ShardId, log::RecoveredShard> shards = wal->recovered();
    log::RecoveredShard& own = shards[shard];
    const LogEnd end = TRY(end_of(disk, data_dir, own));
    // With a new id, messages of the old members are not for this node, nor are those of another node that was forced.
    const consensus::NodeId id = end.members.next_id() + new_log_leap + log_number;
    consensus::Membership alone{{{id, address}}, {}, id - 1, roster, end.members.logs};
    alone.logs.push_back({log_number, end.index});
    own.start.term.value += new_log_leap;
    own.start.vote = 0;
    TRY(wal->append_start(shard, own.start));
    TRY(append_to_log(*wal, shard, LogIndex(end.index.value + 1), own.start.term, consensus::EntryType::change,
                      alone.encode()));
    return wal->sync();
}

}  // namespace weir::shard

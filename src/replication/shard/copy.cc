#include "shard/copy.h"

#include "base/crc32c.h"
#include "base/message.h"
#include "durable/copy.h"
#include "record/fingerprint.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::shard {
namespace {

constexpr std::string_view copy_magic = "weircopy";
constexpr std::size_t manifest_bytes_max = 64 * limits::mib;
constexpr std::size_t copy_name_bytes_max = 128;
constexpr std::uint64_t install_bytes = 32 * limits::mib;  // space beyond the copy, for the log and for startup

Status remove_if_present(os::Disk& disk, const std::string& path) {
    Status removed = disk.remove(path);
    return removed || removed.error().code == Errc::not_found ? Status() : removed;
}

Status unmark_complete(os::Disk& disk, const std::string& dir) {
    TRY(remove_if_present(disk, dir + "/complete"));
    return disk.sync_dir(dir);
}

// Makes the folders of the manifest's files below `dir`, and returns them.
Result<std::set<std::string>> make_folders(os::Disk& disk, const std::string& dir, const CopyManifest& manifest) {
    std::set<std::string> folders;
    for (const CopyManifest::File& file : manifest.files)
        folders.insert(os::parent_of(dir + '/' + file.path));
    for (const std::string& folder : folders)
        TRY(disk.make_dirs(folder));
    return folders;
}

// What follows the format, up to the shard.
void manifest_fields(auto& wire, auto& manifest) {
    wire(manifest.point.index, manifest.point.term, manifest.point.append_time_ms, manifest.hash_seed);
    wire.coded(manifest.members, &consensus::Membership::encode, consensus::Membership::decode);
    wire.list(manifest.files, [&](auto& file) { wire(file.path, file.bytes, file.checksum); });
}

class Downloader {
  public:
    Downloader(os::Disk& disk, const Download& download, const AskSender& ask)
        : disk_(disk), download_(download), ask_(ask), files_dir_(download.dir + "/files") {}

    Result<CopyManifest> run() {
        TRY(disk_.make_dirs(files_dir_));
        TRY(unmark_complete(disk_, download_.dir));
        manifest_ = TRY(open());
        // A sender that has restarted may be back before the entry that admitted the receiver.
        if (!download_.member.empty() &&
            std::ranges::count(manifest_.members.all(), download_.member, &consensus::Membership::Member::address) == 0)
            return Error{Errc::not_found, "the sender does not know this node as a member yet"};
        if (download_.before_format) TRY(download_.before_format(manifest_.point.format));
        total_ = manifest_.bytes();
        std::set<std::string> listed;
        for (const CopyManifest::File& file : manifest_.files)
            listed.insert(file.path);
        for (const std::string& path : TRY(apply::files_below(disk_, files_dir_)))
            if (!listed.contains(path)) TRY(disk_.remove(files_dir_ + '/' + path));
        if (download_.before_removing) TRY(make_room(listed));
        const std::set<std::string> folders = TRY(make_folders(disk_, files_dir_, manifest_));
        for (std::uint32_t number = 0; number < manifest_.files.size(); number++)
            TRY(get(number));
        for (const std::string& folder : folders)
            TRY(disk_.sync_dir(folder));
        return std::move(manifest_);
    }

  private:
    Result<CopyManifest> open() {
        for (;;) {  // until the caller gives up
            const auto answer = ask_({CopyRequest::Kind::open, download_.name, download_.at_least});
            if (answer) return CopyManifest::decode(answer.value());
            if (answer.error().code != Errc::building) return answer.error();
            TRY(advance(0));
        }
    }

    // Removes this node's event and column files that the copy does not list, if the copy fits only then. On a full
    // node, most of the space may be taken by data that the other nodes have already dropped.
    Status make_room(const std::set<std::string>& listed) {
        std::uint64_t needed = install_bytes, unlisted_bytes = 0;
        for (const CopyManifest::File& file : manifest_.files) {
            const bool is_events = file.path.starts_with("streams/");  // the databases never match
            const std::uint64_t own = is_events ? disk_.space_of(download_.own_files + '/' + file.path).bytes : 0;
            if (std::max(own, disk_.space_of(files_dir_ + '/' + file.path).bytes) < file.bytes) needed += file.bytes;
        }
        const std::uint64_t free_bytes = TRY(disk_.free_bytes(download_.dir));
        if (free_bytes >= needed) return {};
        std::vector<std::string> unlisted;
        for (const std::string& path : TRY(apply::files_below(disk_, download_.own_files))) {
            if (listed.contains(path) || !(path.starts_with("streams/") || path.starts_with("columns/"))) continue;
            unlisted.push_back(download_.own_files + '/' + path);
            unlisted_bytes += disk_.space_of(unlisted.back()).bytes;
        }
        if (free_bytes + unlisted_bytes < needed) return {};  // the estimate may be too high, so the copy is tried
        download_.before_removing();
        for (const std::string& path : unlisted)
            TRY(remove_if_present(disk_, path));
        return {};
    }

    Status advance(std::uint64_t bytes) {
        done_ += bytes;
        return download_.progress(done_, total_) ? Status() : Status(Error{Errc::cancelled, "the copy was cancelled"});
    }

    Status get(std::uint32_t number) {
        const CopyManifest::File& file = manifest_.files[number];
        const std::string path = files_dir_ + '/' + file.path, own = download_.own_files + '/' + file.path;
        if (!TRY(file_matches(disk_, path, file))) {
            TRY(remove_if_present(disk_, path));  // never overwritten: it may be a link to one of the node's own files
            const auto has_it = download_.own_files.empty() ? false : file_matches(disk_, own, file);
            if (!has_it || !has_it.value()) return fetch(number, path);
            TRY(disk_.link(own, path));
        }
        TRY(TRY(disk_.open(path, os::OpenMode::write))->sync());
        return advance(file.bytes);
    }

    Status fetch(std::uint32_t number, const std::string& path) {
        const CopyManifest::File& file = manifest_.files[number];
        const auto target = TRY(disk_.open(path, os::OpenMode::create_new));
        std::uint64_t checksum = 0;
        for (std::uint64_t at = 0; at < file.bytes;) {
            const std::string piece = TRY(ask_({CopyRequest::Kind::read, download_.name, {}, number, at}));
            if (piece.size() != std::min<std::uint64_t>(file.bytes - at, copy_piece_bytes))
                return make_error(Errc::corrupt, "the sender's ", file.path,
                                  " does not have the size that it announced");
            const std::string_view pieces[] = {piece};
            TRY(target->write_at(at, pieces));
            target->write_behind(at, piece.size());
            checksum = add_to_checksum(checksum, piece);
            at += piece.size();
            TRY(advance(piece.size()));
        }
        if (checksum != file.checksum) return make_error(Errc::corrupt, file.path, " does not match its checksum");
        return target->sync();
    }

    os::Disk& disk_;
    const Download& download_;
    const AskSender& ask_;
    const std::string files_dir_;
    CopyManifest manifest_;
    std::uint64_t done_ = 0, total_ = 0;
};

}  // namespace

std::uint64_t CopyManifest::bytes() const {
    std::uint64_t sum = 0;
    for (const File& file : files)
        sum += file.bytes;
    return sum;
}

std::string CopyManifest::encode() const {
    std::string bytes(copy_magic);
    MessageWriter out(bytes);
    out.u32(file_version_of(point.format));
    manifest_fields(out, *this);
    if (shard != ShardId() || !home_id.empty()) out(shard, home_id);
    out.u32(crc32c(0, bytes));
    return bytes;
}

Result<CopyManifest> CopyManifest::decode(std::string_view bytes) {
    Error damaged{Errc::corrupt, "the list of the copy's files is damaged"};
    if (!bytes.starts_with(copy_magic)) return damaged;
    const std::string_view covered = bytes.substr(0, bytes.size() - sizeof(le32));
    if (WireReader(bytes.substr(covered.size())).u32() != crc32c(0, covered)) return damaged;
    MessageReader in(covered);
    (void)in.take(copy_magic.size());
    const std::uint32_t version = in.u32();
    const auto format = format_of_file_version(version);
    if (!format) {
        return make_error(Errc::unsupported, "the copy has format ", version,
                          ": use the version of Weirhouse that made it");
    }
    CopyManifest manifest;
    manifest.point.format = *format;
    manifest_fields(in, manifest);
    TRY(Status(in.status()));
    if (in.goes_on()) in(manifest.shard, manifest.home_id);
    if (!in.is_whole() || !std::ranges::all_of(manifest.files, apply::is_shard_path, &File::path)) return damaged;
    return manifest;
}

std::string CopyRequest::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    out(kind, name, at_least, file, offset);
    return bytes;
}

Result<CopyRequest> CopyRequest::decode(std::string_view bytes) {
    WireReader in(bytes);
    CopyRequest request{static_cast<Kind>(in.u8()), std::string(in.bytes()), LogIndex(in.u64()), in.u32(), in.u64()};
    if (!in.ok() || !in.at_end() || request.kind < Kind::open || request.kind > Kind::open_backup ||
        request.name.size() > copy_name_bytes_max)
        return Error{Errc::invalid_argument, "this is not a request of `weir backup create`, or of another version"};
    return request;
}

Result<CopyManifest> download_copy(os::Disk& disk, const Download& download, const AskSender& ask) {
    auto manifest = Downloader(disk, download, ask).run();
    (void)ask({CopyRequest::Kind::close, download.name});  // else the sender removes it after a while
    return manifest;
}

Status mark_complete(os::Disk& disk, const std::string& dir, const CopyManifest& manifest) {
    return os::replace_file(disk, dir + "/complete", manifest.encode());
}

Result<std::optional<CopyManifest>> read_complete(os::Disk& disk, const std::string& dir) {
    if (!TRY(disk.exists(dir + "/complete"))) return std::optional<CopyManifest>();
    return std::optional(TRY(CopyManifest::decode(TRY(os::read_file(disk, dir + "/complete", manifest_bytes_max)))));
}

std::uint64_t add_to_checksum(std::uint64_t so_far, std::string_view piece) {
    return record::fingerprint({so_far}, piece).hi;
}

Result<bool> file_matches(os::Disk& disk, const std::string& path, const CopyManifest::File& file) {
    if (!TRY(disk.exists(path))) return false;
    const auto present = TRY(disk.open(path, os::OpenMode::read));
    if (TRY(present->size()) != file.bytes) return false;
    std::string block(std::min<std::uint64_t>(file.bytes, copy_piece_bytes), '\0');
    std::uint64_t checksum = 0;
    for (std::uint64_t at = 0; at < file.bytes; at += block.size())
        checksum = add_to_checksum(checksum, std::string_view(block).substr(0, TRY(present->read_aside(at, block))));
    return checksum == file.checksum;
}

Result<std::string> read_piece(os::Disk& disk, const std::string& dir, const CopyManifest& manifest,
                               const CopyRequest& request) {
    if (request.file >= manifest.files.size() || request.offset >= manifest.files[request.file].bytes)
        return Error{Errc::invalid_argument, "the copy has no such piece"};
    const CopyManifest::File& file = manifest.files[request.file];
    const std::string path = dir + '/' + file.path;
    std::string piece(std::min<std::uint64_t>(file.bytes - request.offset, copy_piece_bytes), '\0');
    if (TRY(TRY(disk.open(path, os::OpenMode::read))->read_aside(request.offset, piece)) < piece.size())
        return make_error(Errc::corrupt, path, " is shorter than the list of files says");
    return piece;
}

Status install_copy(os::Disk& disk, const std::string& data_dir, ShardId shard, log::WalOptions wal_options,
                    std::uint64_t incarnation, const std::function<Status(log::Wal&)>& then) {
    const std::string from = incoming_dir(data_dir), to = shard_dir(data_dir, shard);
    const std::optional<CopyManifest> manifest = TRY(read_complete(disk, from));
    if (!manifest) return {};
    wal_options.closes_in_peace = false;  // a copy is what a crash right after its checkpoint would leave
    const auto wal = TRY(log::Wal::open(disk, data_dir + "/wal", wal_options));
    log::RecoveredShard own;
    own.start.incarnation = incarnation;
    if (const auto at = wal->recovered().find(shard); at != wal->recovered().end()) own = at->second;
    if (manifest->point.index < own.start.checkpoint_index) {
        TRY(unmark_complete(disk, from));
        return make_error(Errc::conflict, from,
                          " held a copy that is older than this node's log: start the node again");
    }

    // Linked, not moved, so that this can begin again at any point.
    TRY(disk.remove_tree(to));
    TRY(disk.make_dirs(to));
    const std::set<std::string> folders = TRY(make_folders(disk, to, *manifest));
    for (const CopyManifest::File& file : manifest->files)
        if (file.path != log_rest_file) TRY(disk.link(from + "/files/" + file.path, to + '/' + file.path));
    // The node's own log may have events that were dropped or expired while it was away.
    if (own.last_index().value > 0) TRY(disk.open(concat(to, '/', apply::leftovers_file), os::OpenMode::create));
    for (const std::string& folder : folders)
        TRY(disk.sync_dir(folder));

    const auto restored = consensus::Restored::from_copy(own.start.term, own.start.vote, manifest->point.index,
                                                         manifest->point.term, manifest->members);
    TRY(wal->append_start(shard, {own.start.incarnation, restored.term, restored.vote, restored.membership.encode(),
                                  restored.checkpoint_index, restored.checkpoint_term}));
    TRY(wal->sync());
    if (then) TRY(then(*wal));
    TRY(unmark_complete(disk, from));
    return disk.remove_tree(from);
}

}  // namespace weir::shard

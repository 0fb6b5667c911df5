#include "shard/copy_server.h"

#include "base/limits.h"
#include "base/reason.h"
#include "obs/log.h"
#include "shard/heal.h"
#include "shard/new_log.h"

#include <algorithm>
#include <utility>

namespace weir::shard {
namespace {

constexpr std::size_t copies_max = 4;                   // two nodes and two backups
constexpr std::int64_t copy_expires_us = 600'000'000;   // the receiver may be comparing files that it has
constexpr std::int64_t copy_gives_way_us = 10'000'000;  // to a new one, if there are too many

}  // namespace

std::string CopyServer::dir_of(std::uint64_t number) const {
    return shard_dir(options_.data_dir, options_.shard) + ".outgoing" + (number == 0 ? "" : concat('/', number));
}

Status CopyServer::clear() {
    return TRY(disk_.exists(dir_of(0))) ? disk_.remove_tree(dir_of(0)) : Status();
}

Result<std::string> CopyServer::answer(const CopyRequest& request) {
    if (request.kind == CopyRequest::Kind::read_segment || request.kind == CopyRequest::Kind::find_segment)
        return answer_healer(disk_, shard_dir(options_.data_dir, options_.shard), request);
    const auto copy = std::ranges::find(copies_, request.name, &Copy::name);
    if (copy != copies_.end()) copy->asked_us = clock_.monotonic_us();
    if (request.kind == CopyRequest::Kind::open || request.kind == CopyRequest::Kind::open_with_log ||
        request.kind == CopyRequest::Kind::open_backup)
        return open(copy, request);
    if (copy == copies_.end())
        return Error{Errc::not_found,
                     "the server no longer has this copy: it was restarted, or not asked for too long"};
    if (request.kind == CopyRequest::Kind::close) {
        remove(copy);
        return std::string();
    }
    if (!copy->manifest || !*copy->manifest) return Error{Errc::invalid_argument, "the copy is not ready"};
    return read_piece(disk_, dir_of(copy->number), copy->manifest->value(), request);
}

// The error names the shard's own file, not its link in the copy.
Error CopyServer::refuse_damaged(Error error, const Copy& copy) const {
    if (error.code != Errc::corrupt || !shard_.damaged) return error;
    error = with_folder_replaced(std::move(error), dir_of(copy.number), shard_dir(options_.data_dir, options_.shard));
    shard_.damaged(error);
    error.detail += ". Damaged data is not copied: `weir node ls` says what to do";
    return error;
}

// A backup waits for the DELETEs that came before its first request, but not for ever: an erasure can itself wait for
// disk space. The backup then has the round, and a node that is restored from it finishes that.
bool CopyServer::awaits_erasure(const std::string& name) {
    constexpr std::int64_t erasure_patience_us = 120'000'000;
    constexpr std::size_t backups_max = 100;
    if (!shard_.hurry_erasure) return false;
    const std::int64_t now_us = clock_.monotonic_us();
    if (!backups_.contains(name)) {
        if (backups_.size() >= backups_max)
            backups_.erase(std::ranges::min_element(backups_, {}, [](const auto& one) { return one.second.since_us; }));
        backups_[name] = {shard_.hurry_erasure(), now_us};
    }
    const Backup& backup = backups_.at(name);
    if (shard_.erased() < backup.deletion && now_us - backup.since_us < erasure_patience_us) return true;
    backups_.erase(name);
    return false;
}

Result<std::string> CopyServer::open(Copies::iterator copy, const CopyRequest& request) {
    Error preparing{Errc::building, "the copy is being prepared"};
    if (copy != copies_.end()) {
        if (!copy->manifest || copy->is_summing()) return preparing;
        if (!*copy->manifest) return copy->manifest->error();
        return copy->manifest->value().encode();
    }
    const LogIndex committed = shard_.committed();
    if (committed < request.at_least || committed.value == 0) return preparing;
    if (request.kind == CopyRequest::Kind::open_backup && awaits_erasure(request.name)) return preparing;
    const std::int64_t now_us = clock_.monotonic_us();
    if (copies_.size() >= copies_max) {
        const auto oldest = std::ranges::min_element(copies_, {}, &Copy::asked_us);
        if (now_us - oldest->asked_us < copy_gives_way_us)
            return make_error(Errc::overloaded, "the server is sending ", copies_max, " copies already");
        remove(oldest);
    }
    // Preparing a copy needs space only for the databases. Twice the reserve is not always required, because a node
    // that gets its space by cutting streams with MIN may never have that much free.
    const std::string own = shard_dir(options_.data_dir, options_.shard);
    std::uint64_t copied_bytes = 8 * limits::mib;  // for the small files, and for growth
    for (const char* name : {"/view.db", "/view.db-wal", "/state/data.mdb"})
        copied_bytes += disk_.space_of(own + name).bytes;
    const std::uint64_t reserve_bytes = options_.disk_reserve_bytes;
    if (TRY(disk_.free_bytes(options_.data_dir)) < reserve_bytes + std::min(reserve_bytes, 2 * copied_bytes))
        return Error{Errc::disk_full, "the server's disk has no room to prepare a copy: free some space there"};
    TRY(disk_.make_dirs(dir_of(++last_number_)));
    copies_.push_back({request.name, last_number_, now_us});
    const auto& order = request.kind == CopyRequest::Kind::open_with_log ? shard_.order_with_log : shard_.order;
    order(last_number_, {&disk_, dir_of(last_number_), committed, nullptr});
    return preparing;
}

void CopyServer::laid_out(std::uint64_t number, Result<apply::CopyPoint> point, std::vector<log::RecoveredEntry> rest) {
    const auto copy = std::ranges::find(copies_, number, &Copy::number);
    if (copy != copies_.end())
        copy->manifest = point ? list_files(*copy, point.value(), std::move(rest)) : point.error();
    if (copy != copies_.end() && !*copy->manifest) copy->manifest = refuse_damaged(copy->manifest->error(), *copy);
    if (copy == copies_.end() || !*copy->manifest) (void)disk_.remove_tree(dir_of(number));
}

// The last segments still grow, so their sizes are fixed here.
Result<CopyManifest> CopyServer::list_files(Copy& copy, apply::CopyPoint point, std::vector<log::RecoveredEntry> rest) {
    // A majority may have come back since `rest` was listed, and committed some of it, or other entries.
    const auto at_point = std::ranges::find(rest, point.index, &log::RecoveredEntry::index);
    if (at_point != rest.end() && at_point->term == point.term) rest.erase(rest.begin(), at_point + 1);
    if (!rest.empty() && rest.front().index > point.index)
        TRY(write_log_rest(disk_, options_.data_dir + "/wal", rest, dir_of(copy.number)));
    if (shard_.damaged) {
        const std::string state_dir = dir_of(copy.number) + "/state";
        auto listed = apply::list_stored_files(state_dir);
        if (!listed)
            return with_reason(Reason::bad_file,
                               make_error(listed.error().code, state_dir, "/data.mdb: ", listed.error().detail),
                               state_dir + "/data.mdb");
        copy.unchecked = std::move(listed).value();
        TRY(disk_.remove(state_dir + "/lock.mdb"));
    }
    CopyManifest manifest{point, options_.hash_seed, shard_.members_at(point.index), {}};
    for (std::string& path : TRY(apply::files_below(disk_, dir_of(copy.number)))) {
        const std::uint64_t bytes = TRY(TRY(disk_.open(dir_of(copy.number) + '/' + path, os::OpenMode::read))->size());
        manifest.files.push_back({std::move(path), bytes});
    }
    obs::log(obs::Level::info, "copy_prepared",
             {{"index", std::to_string(point.index.value)}, {"bytes", std::to_string(manifest.bytes())}});
    return manifest;
}

Status CopyServer::sum_piece(Copy& copy) {
    if (!copy.unchecked.empty()) {
        const apply::StoredFile next = std::move(copy.unchecked.back());
        copy.unchecked.pop_back();
        return apply::check_copied_file(disk_, dir_of(copy.number), next);
    }
    CopyManifest& manifest = copy.manifest->value();
    CopyManifest::File& file = manifest.files[copy.summed_files];
    if (const auto known = segments_.find(file.path); known != segments_.end() && known->second.bytes == file.bytes) {
        file.checksum = known->second.checksum;
        copy.summed_bytes = file.bytes;
    } else if (file.bytes > 0) {
        const CopyRequest next{CopyRequest::Kind::read, {}, {}, copy.summed_files, copy.summed_bytes};
        const std::string piece = TRY(read_piece(disk_, dir_of(copy.number), manifest, next));
        file.checksum = add_to_checksum(file.checksum, piece);
        copy.summed_bytes += piece.size();
    }
    if (copy.summed_bytes < file.bytes) return {};
    copy.summed_files++;
    copy.summed_bytes = 0;
    if (copy.is_summing()) return {};
    segments_.clear();
    for (const CopyManifest::File& one : manifest.files)
        if (one.path.ends_with(".log") || one.path.ends_with(".log.zst")) segments_.emplace(one.path, one);
    return {};
}

bool CopyServer::step() {
    const std::int64_t now_us = clock_.monotonic_us();
    const auto expired =
        std::ranges::find_if(copies_, [&](const Copy& copy) { return now_us - copy.asked_us > copy_expires_us; });
    if (expired != copies_.end()) remove(expired);
    const auto copy = std::ranges::find_if(copies_, &Copy::is_summing);
    if (copy == copies_.end()) return false;
    if (Status summed = sum_piece(*copy); !summed) copy->manifest = refuse_damaged(std::move(summed).error(), *copy);
    return true;
}

void CopyServer::remove(Copies::iterator copy) {
    if (copy->manifest) (void)disk_.remove_tree(dir_of(copy->number));  // else laid_out() does
    copies_.erase(copy);
}

}  // namespace weir::shard

#include "log/detail/outdated_records.h"

#include "base/crc32c.h"
#include "log/detail/folder.h"

#include <algorithm>
#include <functional>
#include <queue>
#include <span>
#include <utility>

namespace weir::log::detail {

OutdatedRecords::OutdatedRecords(os::Disk& disk, std::string dir, const RewriteOptions& options,
                                 std::size_t records_max, std::vector<bool>& outdated)
    : disk_(disk),
      dir_(std::move(dir)),
      path_(concat(dir_, "/", rewrite_scratch_name)),
      options_(options),
      versions_max_(std::max<std::size_t>(options.key_bytes_max / sizeof(Version), 2)),
      outdated_(outdated) {
    versions_.reserve(std::min(versions_max_, records_max));
}

OutdatedRecords::~OutdatedRecords() {
    if (std::exchange(file_, nullptr)) (void)disk_.remove(path_);
}

Status OutdatedRecords::add(std::string_view key, std::size_t place) {
    versions_.push_back({record::fingerprint(options_.hash_key, key), place});
    if (versions_.size() < versions_max_) return {};
    keep_last_versions();
    // Few keys with many versions never reach the disk.
    return versions_.size() > versions_max_ / 2 ? write_run() : Status();
}

Status OutdatedRecords::finish(const Rewrite::GoOn& go_on) {
    keep_last_versions();
    if (runs_.empty()) return {};
    if (!versions_.empty()) TRY(write_run());
    std::vector<Version>().swap(versions_);
    return merge_runs(go_on);
}

// Sorts the versions in memory, and leaves one of each key.
void OutdatedRecords::keep_last_versions() {
    std::sort(versions_.begin(), versions_.end());
    std::size_t kept = 0;
    for (std::size_t i = 0; i < versions_.size(); i++) {
        if (i + 1 < versions_.size() && versions_[i + 1].key == versions_[i].key)
            outdated_[versions_[i].place] = true;
        else
            versions_[kept++] = versions_[i];
    }
    versions_.resize(kept);
}

Status OutdatedRecords::write_run() {
    const std::string_view bytes(reinterpret_cast<const char*>(versions_.data()), versions_.size() * sizeof(Version));
    if (TRY(disk_.free_bytes(dir_)) < options_.free_bytes_min + bytes.size())
        return make_error(Errc::disk_full, "the disk has no room to sort the keys of ", dir_);
    if (!file_) file_ = TRY(disk_.open(path_, os::OpenMode::create_new));
    const std::uint64_t position = runs_.empty() ? 0 : runs_.back().end;
    TRY(os::write_with_pauses(*file_, position, std::span(&bytes, 1)));
    runs_.push_back({position, position + bytes.size(), crc32c(0, bytes)});
    versions_.clear();
    return {};
}

// The runs share the memory that the versions had.
Status OutdatedRecords::read_ahead(Run& run) {
    const std::size_t share = std::max<std::size_t>(versions_max_ / runs_.size(), 1);
    run.ahead.resize(std::min<std::size_t>(share, (run.end - run.position) / sizeof(Version)));
    const std::span bytes(reinterpret_cast<char*>(run.ahead.data()), run.ahead.size() * sizeof(Version));
    const std::size_t got = TRY(file_->read_at(run.position, bytes));
    run.position += bytes.size();
    run.read_crc = crc32c(run.read_crc, {bytes.data(), bytes.size()});
    const auto is_placed = [this](const Version& one) { return one.place < outdated_.size(); };
    if (got < bytes.size() || !std::ranges::all_of(run.ahead, is_placed) ||
        (run.position == run.end && run.read_crc != run.written_crc))
        return make_error(Errc::io, path_, " does not have the bytes that were just written to it");
    std::ranges::reverse(run.ahead);
    return {};
}

Status OutdatedRecords::merge_runs(const Rewrite::GoOn& go_on) {
    using Head = std::pair<Version, std::size_t>;  // with the number of its run
    std::priority_queue<Head, std::vector<Head>, std::greater<>> heads;
    const auto advance = [&](std::size_t number) -> Status {
        Run& run = runs_[number];
        if (run.ahead.empty()) {
            if (run.position == run.end) return {};
            TRY(go_on());
            TRY(read_ahead(run));
        }
        heads.emplace(run.ahead.back(), number);
        run.ahead.pop_back();
        return {};
    };
    for (std::size_t number = 0; number < runs_.size(); number++)
        TRY(advance(number));
    while (!heads.empty()) {
        const Head least = heads.top();
        heads.pop();
        TRY(advance(least.second));
        if (!heads.empty() && heads.top().first.key == least.first.key) outdated_[least.first.place] = true;
    }
    return {};
}

}  // namespace weir::log::detail

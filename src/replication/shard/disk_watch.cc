#include "shard/disk_watch.h"

#include "base/limits.h"

#include <algorithm>
#include <string_view>

namespace weir::shard {
namespace {

constexpr std::int64_t cluster_patience_us = 1'000'000;
// A disk that has had megabytes to write takes longer without being hung, and so does that of the next leader.
constexpr std::size_t loading_flush_bytes_min = 8 * limits::mib;
constexpr std::int64_t loaded_for_us = 60'000'000;
constexpr std::int64_t probe_after_us = 5'000'000, doubtful_probe_after_us = 500'000;
constexpr std::int64_t syncs_in_a_row = 5;  // before a disk counts as slow, or as healthy again

// At 10 MB/s, which any healthy disk reaches.
std::int64_t transfer_us(std::size_t bytes) {
    return static_cast<std::int64_t>(bytes / 10);
}

}  // namespace

void DiskWatch::begin_flush(std::size_t bytes) {
    const std::int64_t now_us = clock_.monotonic_us();
    flush_began_us_ = now_us;
    flush_bytes_ = bytes;
    if (bytes >= loading_flush_bytes_min) loaded_until_us_ = now_us + loaded_for_us;
    flush_overdue_us_ = now_us + (now_us < loaded_until_us_ ? disk_patience_us : cluster_patience_us);
    flush_hung_us_ = now_us + disk_patience_us;
}

void DiskWatch::end_flush() {
    flush_overdue_us_ = flush_hung_us_ = INT64_MAX;
    if (flush_bytes_ > 0) note_sync(flush_began_us_, flush_bytes_);
}

void DiskWatch::probe(os::Disk& disk, const std::string& path) {
    const std::int64_t now_us = clock_.monotonic_us();
    if (now_us - synced_at_us_ < (speed_ == DiskHealth::healthy ? probe_after_us : doubtful_probe_after_us)) return;
    const auto rewrite = [&]() -> Status {
        const auto file = TRY(disk.open(path, os::OpenMode::write));
        char byte = 0;
        const std::size_t size = TRY(file->read_at(0, {&byte, 1}));
        const std::string_view same(&byte, size);
        TRY(file->write_at(0, {&same, 1}));
        return file->sync();
    };
    probe_hung_us_ = now_us + disk_patience_us;
    if (rewrite()) note_sync(now_us, 1);  // an error is ignored: the probe only looks for hangs and delays
    probe_hung_us_ = INT64_MAX;
}

// A busy disk has quick syncs between its slow ones.
void DiskWatch::note_sync(std::int64_t began_us, std::size_t bytes) {
    const std::int64_t now_us = clock_.monotonic_us();
    synced_at_us_ = now_us;
    if (now_us - began_us < slow_sync_us + transfer_us(bytes)) {
        slow_syncs_ = 0;
        if (++quick_syncs_ >= syncs_in_a_row) speed_ = DiskHealth::healthy;
        return;
    }
    quick_syncs_ = 0;
    if (++slow_syncs_ == 1) slow_since_us_ = now_us;
    const bool has_lasted = slow_syncs_ >= syncs_in_a_row && now_us - slow_since_us_ >= disk_patience_us;
    speed_ = std::max(speed_.load(), has_lasted ? DiskHealth::slow : DiskHealth::busy);
}

DiskHealth DiskWatch::health() const {
    const std::int64_t now_us = clock_.monotonic_us();
    return now_us > flush_hung_us_ || now_us > probe_hung_us_ ? DiskHealth::hung : speed_.load();
}

bool DiskWatch::holds_up_cluster() const {
    const std::int64_t now_us = clock_.monotonic_us();
    return now_us > flush_overdue_us_ || now_us > probe_hung_us_;
}

}  // namespace weir::shard

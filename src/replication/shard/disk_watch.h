// Judges a node's disk by the writes of its WAL. While there are none, it makes its own, so that an idle node also
// notices a fault and a recovery.
//
// Thread-safe. health() reads only memory, so it answers while every thread that writes is stuck.
#pragma once

#include "base/clock.h"
#include "os/disk.h"
#include "shard/disk_health.h"

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>

namespace weir::shard {

class DiskWatch {
  public:
    explicit DiskWatch(Clock& clock) : clock_(clock), synced_at_us_(clock.monotonic_us()) {}

    // One flush at a time. A flush of no bytes has no sync, and can only hang.
    void begin_flush(std::size_t bytes);
    void end_flush();
    // If a probe is due, writes the first byte of the file again and syncs it. That needs no free space. One thread
    // calls it every second.
    void probe(os::Disk& disk, const std::string& path);

    DiskHealth health() const;
    // Whether a cluster should stop waiting for this disk. That is usually long before it counts as hung.
    bool holds_up_cluster() const;

  private:
    void note_sync(std::int64_t began_us, std::size_t bytes);

    Clock& clock_;
    std::int64_t flush_began_us_ = 0, loaded_until_us_ = 0;  // Owner: the flusher's turn, also of flush_bytes_
    std::size_t flush_bytes_ = 0;
    std::atomic<std::int64_t> flush_overdue_us_{INT64_MAX}, flush_hung_us_{INT64_MAX}, probe_hung_us_{INT64_MAX};
    // If a probe and a flush end at once, one of them may not be counted.
    std::atomic<std::int64_t> synced_at_us_, slow_since_us_{0};
    std::atomic<std::int64_t> slow_syncs_{0}, quick_syncs_{0};  // in a row
    std::atomic<DiskHealth> speed_{DiskHealth::healthy};
};

}  // namespace weir::shard

// The flusher: writes what the raft loop hands over to the node's write-ahead log, one fdatasync for everything that
// came in meanwhile, and watches the disk. An error of a flush ends the process: what the page cache dropped cannot be
// known. A state machine without threads (see admission.h). Owner: who has its
// turn (os/turn.h).
#pragma once

#include "base/clock.h"
#include "base/format.h"
#include "log/wal.h"
#include "os/disk.h"
#include "os/inbox.h"
#include "os/snapshot.h"
#include "replica/raft_loop.h"

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>

namespace weir::replica {

struct FlusherCounters {
    std::atomic<std::uint64_t> flushes{0}, bytes{0}, wal_bytes{0};
    std::atomic<bool> disk_full{false};
    std::atomic<std::uint32_t> healed_files{0};
};

class Flusher {
  public:
    struct Outputs {
        std::function<void(ShardId, message::Persisted&&)> persisted;  // to the shard's raft loop
        std::function<void(bool full)> disk_full;                      // to every admission
        std::function<void(ShardId)> wants_checkpoint;                 // to the shard's apply thread
        std::function<void(std::int64_t us)> flushed;                  // for the histogram; may be empty
        // A write or flush failed, or the log's folder is gone: must not return in a server.
        std::function<void(const Error&)> fatal;
        // Called before an entry that raises the format is written. Empty: entries are not searched for one.
        std::function<Status(Format)> before_format = {};
        // A file of the log is damaged: a checkpoint must cover it, and none of it may be kept. Repeated until then.
        std::function<void()> log_is_damaged = {};
        // The same for clear_log(), but peers may still get what they lack.
        std::function<void(bool is_urgent)> log_is_unwanted = {};
    };
    // `wal` is <data_dir>/wal.
    Flusher(std::unique_ptr<log::Wal> wal, os::Disk& disk, std::string data_dir, std::uint64_t disk_reserve_bytes,
            Clock& clock, Outputs outputs);

    void on_job(FlushJob&& job) { jobs_.push_back(std::move(job)); }
    // Writes and syncs what is there. Returns microseconds until it wants to be called again without a job.
    std::int64_t step();
    bool has_jobs() const { return !jobs_.empty(); }  // after step(): the disk is full

    // Events are turned away with less than this free, too. Any thread.
    void want_disk_space(std::uint64_t bytes) { disk_space_wanted_ = bytes; }
    void flush_synced() { wal_->flush_synced(); }  // any thread
    // Any thread: makes the next step look at all files of the log. `found`: by a scrub.
    void check_log(log::WalDamage found = {}) { (void)checks_.post(std::move(found), 1); }
    bool is_checking_log() const { return checks_.bytes() > 0; }
    std::string log_damage() const { return damage_.get()->what; }  // "": none. Any thread
    // Any thread: removes every file that the log has now, for the purge at this index. Ask until it says true.
    bool clear_log(LogIndex purge, bool is_urgent) {
        is_clearing_urgent_ = is_urgent;
        clear_wanted_ = purge.value;
        return cleared_ >= purge.value;
    }
    const FlusherCounters& counters() const { return counters_; }

  private:
    void watch_disk();
    void heal_log();
    Status remove_old_files();
    Status announce_format(const FlushJob::Item& item);

    std::unique_ptr<log::Wal> wal_;
    os::Disk& disk_;
    std::string data_dir_;
    std::uint64_t disk_reserve_bytes_;
    Clock& clock_;
    Outputs outputs_;
    FlusherCounters counters_;
    std::deque<FlushJob> jobs_;
    std::atomic<std::uint64_t> disk_space_wanted_{0};
    std::atomic<std::uint64_t> clear_wanted_{0}, cleared_{0};
    std::atomic<bool> is_clearing_urgent_{false};
    std::uint64_t clearing_ = 0, clearing_sequence_ = 0;  // the purge at hand, and the newest file that it removes
    std::int64_t next_watch_us_ = 0;
    std::uint64_t bytes_since_watch_ = 0;
    std::int64_t next_full_check_us_ = 0;
    os::Inbox<log::WalDamage> checks_{SIZE_MAX};
    os::Snapshot<log::WalDamage> damage_{std::make_shared<log::WalDamage>()};
};

}  // namespace weir::replica

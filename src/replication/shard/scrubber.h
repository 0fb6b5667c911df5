// The scrub: reads what a shard stores, checks it against its checksums, and heals what is damaged. It runs once a
// week, when an operator asks, and when a read has met damage.
//
// It begins as a copy does (durable/copy.h). Making that checks every page of view.db, and gives a state store that
// stands still. The store lists all other files, which are then read in place at a limited rate. On a nearly full
// disk view.db is left out.
//
//   a segment          gets its damaged batches from the other nodes (heal.h)
//   dedup ids          are rebuilt from the events (durable/repair.h)
//   an index           is written again from its segment
//   the log            is replaced by a checkpoint (replica/flusher.h)
//   anything else      needs a copy of the whole shard
//
// <shard>/scrubbed has two numbers: when the last scrub finished, and when the next is due, in ms of the epoch.
//
// Owner: the thread weir-scrub. Public methods are thread-safe.
#pragma once

#include "apply/applier.h"
#include "base/clock.h"
#include "durable/copy.h"
#include "durable/stored_files.h"
#include "log/entry.h"
#include "os/bell.h"
#include "os/inbox.h"
#include "os/snapshot.h"
#include "shard/copy.h"
#include "shard/scrub_state.h"

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

namespace weir::shard {

class Scrubber {
  public:
    struct Shard {
        std::string dir;
        std::function<bool()> can_read;
        std::function<void(apply::CopyOrder&&)> order_copy;
        std::function<void(std::function<void(apply::Applier&)>)> on_apply_thread;
        std::function<void(const log::Trim&, std::function<void(Status)>)> trim;
        std::function<Status(const apply::Pace&)> check_node_files;  // those outside `dir`; it heals them too
        // Both null on a single node. See Replication.
        std::function<std::vector<AskSender>()> senders;
        std::function<void(const std::string& why)> needs_copy;
    };
    Scrubber(Shard shard, os::Disk& disk, Clock& clock);
    ~Scrubber() { stop(); }
    void start();
    void stop();

    void ask(ScrubAsk why);
    void suspect(const Error& error);  // a read failed with it; only Reason::bad_file counts
    ScrubState state() const;

  private:
    struct Damage {
        std::optional<apply::StoredFile> file;  // nullopt: view.db or the state store
        std::string what;
        bool is_missing = false;
        apply::UnreadableOffsets offsets = {};
    };

    void run();
    void take_suspects(std::vector<Error>& suspects);
    Status scrub(const std::vector<Error>& suspects);
    Result<std::vector<apply::StoredFile>> list_files(std::vector<Damage>& found, const std::vector<Error>& suspects);
    Status lay_out(bool has_rows);
    Status check(const apply::StoredFile& file, std::vector<Damage>& found);
    Status pace(std::uint64_t bytes);
    Damage describe(const apply::StoredFile& file, const Error& error);
    bool heal(const Damage& damage);
    Status heal_from_others(const apply::StoredFile& segment);
    template <class T>
    Result<T> ask_applier(std::function<Result<T>(apply::Applier&)> work);
    void give_up();
    bool can_blank(const apply::StoredFile& segment) const;
    void publish();
    void read_schedule();
    void write_schedule();

    const Shard shard_;
    os::Disk& disk_;
    Clock& clock_;
    const std::string scratch_dir_;
    os::Bell bell_;
    os::Inbox<Error> suspects_;
    os::Snapshot<ScrubState> published_;
    std::atomic<bool> is_stopping_{false}, is_asked_{false}, is_running_{false}, gives_up_{false};
    std::atomic<std::int64_t> asked_at_ms_{0};

    ScrubState state_;
    std::vector<Damage> damage_;
    std::vector<apply::StoredFile> journals_;  // as of the last scrub
    std::set<std::string> not_blanked_;        // paths of segments where that failed
    std::string missing_;                      // the last read that found no segment, and when it was first seen
    std::int64_t missing_since_us_ = 0, damaged_since_us_ = 0;
    std::int64_t due_ms_ = 0;
    bool is_routine_ = false;  // nobody waits for the scrub at hand
    std::int64_t paced_until_us_ = 0;
    std::jthread thread_;
};

}  // namespace weir::shard

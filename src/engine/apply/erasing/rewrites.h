// Applies Remove and Compact, and has this node's segments rewritten for them (log/rewrite.h). Private to the room.
//
// An entry only seals the partition and notes what goes, which is the same on every replica. Then one rewrite at a time
// runs beside apply. Its files are adopted, a checkpoint lists them, and the old ones are unlinked. After compactions,
// the stream's journal is thinned in the same way.
//
// What a flow is built from must not depend on how far that has come. So a build waits for its node's rewrites, and
// both entries are refused while a flow is being built. Owner: the apply thread.
#pragma once

#include "apply/applier.h"
#include "apply/detail/state.h"
#include "definitions/erased_keys.h"
#include "log/rewrite.h"

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace weir::apply {

class Applier::Rewrites {
  public:
    explicit Rewrites(Applier& applier) : self_(applier) {}

    // Errors are answers, except io and disk_full: not_found, invalid_argument, conflict, building.
    Status remove(const log::Remove& remove, std::int64_t append_ms);
    Status remove_hidden(ObjectId stream, std::int64_t append_ms);  // events below the start of a partition
    Status compact(const log::Compact& compact, std::int64_t append_ms);
    std::vector<log::Compact> due_compactions(std::int64_t now_ms) const;

    // rounds.cc. Errors end the process.
    Status hide_keys(const log::Erase& erase, std::int64_t append_ms);
    // At the end of their entry, with all of its batches.
    Status hide_history(const log::Erase& tombstones, std::span<const log::BatchSection* const> batches,
                        std::int64_t append_ms);
    Status close_round(std::int64_t append_ms);  // if one is open
    bool can_close(const ErasureRound& round) const;

    void recover();                                               // before reads begin
    void settle();                                                // adopts, unlinks and begins what is due
    bool take_news() { return std::exchange(has_news_, false); }  // rows have changed, perhaps without an entry
    bool is_busy() const { return !due_.empty() || job_ != nullptr || has_waiting_removals_; }
    std::uint64_t room_wanted() const;  // the free bytes that a rewrite waits for; 0: none does

    // See the methods of Applier with these names.
    Result<log::PartitionState> partition_state(ObjectId stream, PartitionNo partition) const;
    Status adopt_healed(ObjectId stream, PartitionNo partition, const std::string& dir,
                        std::vector<log::SegmentState> segments);
    LastRemoval last_removal(ObjectId relation) const;
    void note_removal(ObjectId relation, bool is_of_letters = false);  // the present entry is one

    static bool hold_up(const View& view);  // rewrites wait in a stream that it reads
    // Does those here and now, for the entry "view live". Errors: as log::Rewrite::step().
    Status finish_for(const View& view);
    // Does the rewrites of all DELETEs here and now, so that a restored shard never shows their events. A rewrite that
    // fails is left to settle(). After recover().
    void finish_removals();

  private:
    using Place = std::pair<ObjectId, PartitionNo>;
    struct Job;
    struct Compaction;
    struct Replaced {  // files that wait for a checkpoint
        std::vector<std::string> paths;
        std::uint64_t bytes = 0;
        std::uint64_t checkpoints = 0;  // the count of them that must be done
        LogIndex removed_at;            // 0: by a compaction
        bool is_journal = false;
    };

    Result<Stream*> stream_to_change(ObjectId id) const;
    log::PartitionLog* find(const Place& place) const;
    Compaction compaction_of(const Stream& stream, std::int64_t now_ms) const;
    void add(Stream& stream, PartitionNo partition, log::Removal removal, std::int64_t append_ms);
    Result<std::shared_ptr<const log::HiddenRecords>> hidden_in(const Place& place) const;
    void show(const Place& place);
    Result<ErasureRound> join_round(Stream& table, std::size_t keys, std::int64_t append_ms);
    bool waits_for_build(ObjectId table) const;
    Status give_tombstones_to_round(ObjectId table);
    std::uint64_t free_bytes() const;
    std::uint64_t free_bytes_min() const;
    void begin(const Place& place, std::uint64_t free_bytes_left);
    Status finish(const Place& place);
    void begin_next();
    void begin_thinning();
    void look_at_readers();
    Status adopt();
    void replace(const Place& place, const std::vector<log::SegmentState>& segments, LogIndex removed_at);
    Status adopt_thinned();
    void on_failure(const Job& job, const Error& error);
    std::uint64_t next_checkpoint() const {
        return self_.counters_.checkpoints + (self_.checkpoints_.is_running() ? 2 : 1);
    }
    void unlink_replaced();
    void publish();
    void publish_removals();

    Applier& self_;
    struct Due {
        std::int64_t from_us = 0;       // it is tried again from then on, or earlier when it has its room
        std::uint64_t room_wanted = 0;  // see log::Rewrite
    };
    std::map<Place, Due> due_;  // partitions with removals that wait
    using LastRemovals = std::map<ObjectId, LastRemoval>;
    os::Snapshot<LastRemovals> last_removals_{std::make_shared<LastRemovals>()};
    struct Thinning {
        std::int64_t from_us = 0;
        std::size_t compactions = 0;  // done since the last one
    };
    std::map<ObjectId, Thinning> to_thin_;
    bool has_news_ = false, has_waiting_removals_ = false;
    Place last_;
    LogIndex read_from_;  // no query has an older snapshot
    struct Awaited {      // it will be this index once so many frames of SQLite's log are in the database
        LogIndex index;
        std::int64_t frames = 0, next_look_us = 0;
    } awaited_;
    std::shared_ptr<Job> job_;
    std::deque<Replaced> replaced_;
};

}  // namespace weir::apply

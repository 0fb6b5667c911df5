// The upkeep of the streams' dedup ids: those in memory, their runs, and the jobs that write runs again. Private to the
// room. Its parts are in four files:
//
//   dedup_ids.cc          new ids, the start, and checkpoints
//   known_ids.cc          expiry, and what readers look up events by
//   repair_jobs.cc        choosing the next job, and damaged runs
//   id_changes.cc         SET DEDUP KEY and FORGET IDS
//
// At most one job runs. It begins, and its result is adopted, only between checkpoints, because a checkpoint has its
// own lists of runs. Owner: the apply thread.
#pragma once

#include "apply/applier.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::apply {

class Applier::DedupIds {
  public:
    explicit DedupIds(Applier& applier) : self_(applier) {}

    // At the start: the first once all streams are open, the second once view.db is. Errors: corrupt, io.
    Status recover(std::vector<std::pair<ObjectId, StreamRecord>>& records);
    Status recover_known_ids();

    // What entries do.
    void add(Stream& stream, const log::BatchSection& section, std::int64_t append_ms);
    void add_former(Stream& stream, const dedup::NewIds& ids);  // of an undo
    void expire(Stream& stream);
    void drop_past_runs(Stream& stream);
    void change_key(Stream& stream, bool from_now);
    void forget(const log::Remove& removed);
    void reload_in_admission(Stream& stream);  // after an undo has stored events that admission has not seen
    void drop_stream(const Stream& stream);

    void tell_known_ids(const Stream& stream);  // with the next row commit

    bool need_checkpoint() const { return recent_count_ >= recent_count_max(); }
    // Chooses the streams whose new ids become runs. Then seal() hands over the ids of each changed stream.
    void begin_checkpoint(CheckpointJob& job);
    StreamRuns seal(Stream& stream);
    void checkpoint_done(CheckpointDone& done);

    void want_repair();
    bool mend_run(ObjectId stream, std::uint64_t number);  // see Applier::mend_run()
    Status begin_job();                                    // if one is due. Errors: as Applier::apply()
    void job_done(RepairDone&& done);
    bool is_repairing() const { return work_ == Work::repairing; }

  private:
    //   none -> due -> repairing or changing_ids -> due -> none
    enum class Work : std::uint8_t {
        none,
        due,  // begin_job() has to look at the streams, from `next_look_us_` on
        repairing,
        changing_ids,
    };
    void move_to(Work next);
    bool has_job() const { return work_ == Work::repairing || work_ == Work::changing_ids; }
    void note_work();  // unlike want_repair(), it does not shorten a pause
    void note_damaged_runs(const Stream& stream);

    std::uint64_t recent_count_max() const;
    void remove_recent(std::uint64_t count);
    bool counts_are_right() const;  // costs a look at each stream
    std::size_t kept_run_bytes() const;
    void choose_runs();
    void adopt_runs(Stream& stream, CheckpointDone::Stream& result, LogIndex checkpoint);

    void unlink_past_run(Stream& stream, std::uint64_t number);
    void forget_past_runs(Stream& stream, std::int64_t through_ms);
    Status forget_missing_past_runs(Stream& stream);
    static std::string known_ids_of(const Stream& stream);

    RepairJob repair_job(Stream& stream, LogIndex removed_through) const;
    void start_job(RepairJob&& job);
    void postpone_repair(Stream& stream) const;
    void adopt_repaired();
    static void give_up_run(Stream& stream, const dedup::RunState& lost, const std::string& why);

    void await_ids(Stream& stream);
    void end_id_change(Stream& stream);
    Result<bool> advance_id_change(Stream& stream);
    void adopt_changed_ids(Stream& stream, RepairDone&& done);
    void drop_outdated_runs(Stream& stream, CheckpointDone::Stream& result);

    Applier& self_;
    std::uint64_t recent_count_ = 0;  // ids of all streams that no run holds, and that no checkpoint has taken
    std::size_t kept_bytes_ = 0;      // the memory that each stream's runs may keep after the present checkpoint
    Work work_ = Work::none;
    std::int64_t next_look_us_ = 0;
    std::optional<RepairDone> job_result_;      // waits for the end of a checkpoint
    std::vector<dedup::RunPtr> replaced_runs_;  // by jobs, since the last checkpoint began
};

}  // namespace weir::apply

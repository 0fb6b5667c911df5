// Removes the bytes of what was deleted, dropped or has expired from this node's files. Private to the room.
//
// Stores keep old bytes in free pages and reused files. Nobody looks for those: a round writes each store that may have
// some anew, one after the other. From format 7 on, view.db erases in place, so only its log has to be emptied.
// A DELETE begins a round at once, and deletions that come meanwhile share the next. Those by whole keys wait until
// they are closed together (definitions/erased_keys.h).
// Any other round waits for a pause in the events, or for an hour, and holds up neither readers nor absent nodes.
//
// Three files in the shard's folder outlast a restart. `erased` has the index of the last deletion that is done. No
// copy takes it along, so a node that gets a copy or is restored does one round, as does one that stopped in the middle
// of a round. leftovers_file (copy.h) exists while any store has old bytes. From format 7 on, `state.clean` exists
// while the state store has no old values except those of present flows and connectors. No copy has that either.
//
// Owner: the apply thread.
#pragma once

#include "apply/applier.h"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace weir::apply {

class Applier::Purge {
  public:
    explicit Purge(Applier& applier) : self_(applier) {}

    void recover();  // after the catalog objects
    // Applies the last entry of a DELETE. Errors end the process.
    Status add(log::ObjectPut record, std::int64_t append_ms);
    // Only lists a DELETE in sys.deletions. One by whole keys is erased when its round is closed.
    // `is_change`: sys.changes lists it too. An application's transactions would push the definitions out of there.
    Status list(log::ObjectPut record, std::int64_t append_ms, bool is_change = true);
    void want_deletion_round() { wanted_ = self_.applied(); }
    LogIndex last_deletion() const { return wanted_; }
    // Something has gone that view.db, the state store and the write-ahead log may still hold.
    void note_removed() { note({.in_state = true, .in_rows = true, .in_log = true}); }
    void note_removed_rows() { note({.in_rows = true, .in_log = true}); }  // the state store never had it
    void note_removed(ObjectId relation);  // one of the two, for events or rows of this stream, table or view
    // The state store may have old values that no present flow accounts for. The next round of the stores rewrites it.
    void note_stale_state();
    // Events have left their segments. The newest may have been appended at this time.
    void note_expired(std::int64_t append_ms);
    // The deletions after this entry wait until a run has replaced the rows of this refreshed view. 0: none waits.
    void await_run(ObjectId view, LogIndex after);
    // Goes on as far as it can. True: a DELETE waits for more. Errors end the process.
    // Without room for a checkpoint, it does no work and only reports that it waits.
    Result<bool> step(std::int64_t now_us, bool has_room);

    bool take_state_turn();  // whether the checkpoint that begins is to rewrite the state store
    void checkpoint_done(bool has_rewritten_state);

  private:
    enum class Step : std::uint8_t { none, segments, state, checkpoint, rows, rows_log, old_files, log, copies };
    struct Leftovers {
        bool in_state = false, in_rows = false, in_log = false;
        bool any() const { return in_state || in_rows || in_log; }
    };

    void note(Leftovers more);
    static bool may_be_in_state(const Stream& stream);
    void update_clean_marker();
    bool is_due(std::int64_t now_us);
    LogIndex last_ready_deletion();
    void begin_round(bool is_deletion);
    Status end_round();
    void go_to(Step step);
    void wait_for_room(Step step, std::uint64_t bytes);
    Result<bool> take_step(std::int64_t now_us);  // false: it has to wait
    Status forget_erased_keys();
    Result<bool> rewrite_rows();
    void publish(std::int64_t now_us, bool has_room);
    void remove_old_column_files();
    std::vector<std::string> copies_under_way() const;
    std::string marker_path() const { return self_.options_.dir + "/erased"; }
    std::string clean_marker_path() const { return self_.options_.dir + "/state.clean"; }
    std::string leftovers_path() const { return concat(self_.options_.dir, '/', leftovers_file); }

    Applier& self_;
    LogIndex wanted_;  // the last deletion
    std::map<ObjectId, LogIndex> awaited_runs_;
    // What no round has taken on yet, and what the present one has not removed yet.
    Leftovers left_, in_round_;
    LogIndex round_, cleared_at_;  // the entries that the present round is for, and at which it clears the log
    LogIndex rewritten_through_;   // the present round waits for the rewrites up to this entry
    bool is_deletion_ = false;     // the present round is for one
    bool has_stale_state_ = false, has_clean_marker_ = false;
    Step step_ = Step::none;
    std::uint64_t wanted_bytes_ = 0;  // of free disk space, that the step waits for
    std::int64_t step_since_us_ = 0;
    std::int64_t retry_us_ = 0, left_since_us_ = 0, last_events_us_ = 0;
    std::uint64_t records_ = 0;             // applied up to last_events_us_
    std::int64_t log_from_ms_ = INT64_MIN;  // a round clears the log of everything that was appended before
    std::vector<std::string> copies_;       // that hold old files
};

}  // namespace weir::apply

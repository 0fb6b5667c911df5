// Removes the bytes of what was deleted from this node's files. Private to the room. Owner: the apply thread.
//
// Stores keep old bytes in free pages and reused files. Nobody looks for those: after each DELETE every store is
// written anew, one after the other. Deletions that come meanwhile share the next round.
//
// The file `erased` in the shard's folder has the index of the last deletion that is done. No copy takes it along, so a
// node that gets a copy or is restored does one round, as does one that stopped in the middle of a round.
#pragma once

#include "apply/applier.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::apply {

class Applier::Purge {
  public:
    explicit Purge(Applier& applier) : self_(applier) {}

    void recover();  // after the catalog objects
    // Applies the last entry of a DELETE. Errors end the process.
    Status add(log::ObjectPut record, std::int64_t append_ms);
    // Goes on as far as it can. True: there is more to do. Errors end the process.
    Result<bool> step(std::int64_t now_us);

    bool take_state_turn();  // whether the checkpoint that begins is to rewrite the state store
    void checkpoint_done(bool has_rewritten_state);

  private:
    enum class Step : std::uint8_t { none, segments, state, checkpoint, rows, rows_log, old_files, log, copies };

    void go_to(Step step);
    void wait_for_room(Step step);
    Result<bool> take_step(std::int64_t now_us);  // false: it has to wait
    void remove_old_column_files();
    std::vector<std::string> copies_under_way() const;
    std::string marker_path() const { return self_.options_.dir + "/erased"; }

    Applier& self_;
    LogIndex wanted_, round_;  // the last deletion, and the one that this round is for
    Step step_ = Step::none;
    std::int64_t retry_us_ = 0;
    std::vector<std::string> copies_;  // that hold old files
};

}  // namespace weir::apply

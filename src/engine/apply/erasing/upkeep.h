// The work on view.db that no entry waits for: emptying dropped tables, giving free pages back to the disk, erasing
// dropped columns, compacting wide rows, building indexes, and measuring sizes. Private to the room.
//
// It changes no row that a query or a flow can read, so each node works at its own pace. A slice is committed like any
// change of rows, and view.db itself says what is left. So a start, a copy and a restored backup simply go on.
//
// Owner: the apply thread.
#pragma once

#include "apply/applier.h"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace weir::apply {

class Applier::Upkeep {
  public:
    explicit Upkeep(Applier& applier) : self_(applier) {}

    // Takes at most one slice. On a full disk, it only does work that frees space. Errors end the process.
    Status step(bool has_room);
    // Returns the microseconds until the next slice. Nothing: there is no work.
    std::optional<std::int64_t> due_in_us() const;
    void want_shrink() { is_shrinking_ = true; }
    void note_indexes() {  // their definitions, or those of their tables, may have changed
        are_indexes_due_ = true;
        next_index_look_us_ = 0;
    }
    bool is_freeing() const { return is_shrinking_ || is_busy_; }
    Status measure();  // updates _sizes for some of the flows that were written to
    void note_written(ObjectId flow) { written_.insert(flow); }
    void note_storing(ObjectId flow) { storing_.insert(flow); }  // the checkpoint that begins has changes of its state
    void checkpoint_done() {
        written_.merge(storing_);
        storing_.clear();
    }

  private:
    Status find_dropped();
    Result<bool> make_log_room(std::uint64_t free_bytes);
    Status shrink();
    Result<bool> empty_table(const std::string& name, std::int64_t& rows_left);
    Result<bool> work_on_tables(std::uint64_t free_bytes);
    Result<bool> compact_view(View& view, std::uint64_t spare_bytes);
    // index_upkeep.cc
    struct IndexPlan;
    Result<IndexPlan> plan_indexes(bool has_room);
    Result<bool> sample_indexes();
    Status show_index_states(const std::string& states);
    Result<bool> work_on_indexes(bool has_room);

    Applier& self_;
    std::optional<std::uint64_t> checkpoints_;  // as find_dropped() last counted them
    bool is_shrinking_ = false, is_busy_ = false;
    std::int64_t next_us_ = 0, next_measure_us_ = 0;
    std::set<ObjectId> written_, unmeasured_;  // for the next round of measure(), and for this one
    std::set<ObjectId> storing_;
    bool are_indexes_due_ = true;
    std::int64_t next_index_look_us_ = 0, indexed_version_ = 0;  // the second is that of view.db's schema
    std::optional<std::string> index_states_;                    // as they were last written
    std::map<ObjectId, std::int64_t> sampled_rows_;              // of the flows whose b-trees are complete
};

}  // namespace weir::apply

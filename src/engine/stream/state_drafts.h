// What changed of the state since the last checkpoint and is too much to wait for the next one in memory: laid down in
// a scratch store, read from there, and gone with the process. A start makes it again from the log.
//
//   apply thread        add() ... add()  seal()                  add() ...  forget_sealed()
//   checkpoint thread                          commit_after(sealed)
//
// Owner: the apply thread; the source that seal() returns may be read by another.
#pragma once

#include "stream/state_store.h"

#include <memory>
#include <utility>
#include <vector>

namespace weir::stream {

class StateDrafts final : public StateReader {
  public:
    // `stored` must outlive it.
    explicit StateDrafts(StateStore& stored) : stored_(stored) {}

    // As they are with all drafts made. Items of drafts come before those of the store.
    Result<std::optional<std::string>> get(std::string_view key) override;
    Status scan(std::string_view prefix,
                const std::function<bool(std::string_view key, std::string_view value)>& on_item) override;

    // Without prefixes. Errors: disk_full, io: some of the changes are there, so all must be said again.
    Status add(std::vector<StateChange> changes);
    // What was added until now, for the commit that comes; null: nothing. Once that is done: forget_sealed().
    StateSource seal();
    void forget_sealed() { sealed_.reset(); }

  private:
    using Layer = std::shared_ptr<StateStore>;  // values: '+' and the value, or '-' where the key was deleted

    StateStore& stored_;
    Layer open_, sealed_;
};

// Collects what goes into the next commit; where it is much, most of it becomes drafts.
class StateChanges {
  public:
    // Null: all waits in memory.
    explicit StateChanges(StateDrafts* drafts) : drafts_(drafts) {}
    // Errors: as of StateDrafts::add().
    Status add(StateChange&& change);
    // For commit_after(), after what was sealed.
    std::vector<StateChange> take_rest();

  private:
    StateDrafts* drafts_;
    std::vector<StateChange> prefixes_, waiting_;
    std::size_t bytes_ = 0;
};

}  // namespace weir::stream

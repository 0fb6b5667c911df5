// The undo log of tables: what view.db needs to take their rows back to the checkpoint.
//
// view.db runs ahead of the checkpoint, but a replayed event must join the rows of its own time. So each transaction
// that changes a table's rows also records their earlier versions, and a start restores those before the replay.
// Records are numbered, and a checkpoint stores the next number. An entry's index would not do, because a table that
// is being built changes between entries.
//
//   _undo   number | name: of the SQL table | rows | retired
//   rows    for each: length u32 | `_k` and the other columns as stream/row_values.h writes them; only `_k`: no row
//   retired the name under which a dropped or rewritten SQL table stays until a checkpoint has that change
//
// A record named sqlite_schema has the earlier definitions of a table and its index in `rows`: {name | SQL}..., each
// with its length. Records are undone from the last to the first, so rows always meet the fields that they had.
// A record without a name stands for all that were removed after a checkpoint.
// Owner: the apply thread.
#pragma once

#include "base/result.h"
#include "stream/state_drafts.h"
#include "stream/state_store.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::apply {

class ViewDatabase;

// Errors of all functions: corrupt, io, disk_full.
class TableUndo {
  public:
    explicit TableUndo(ViewDatabase& database) : database_(database) {}

    // At a start. If anything changes, the transaction stays open until the replay has reached view.db's index.
    Status roll_back(stream::StateReader& checkpoint);
    // Whether roll_back() could not reach the checkpoint, which is from before the first record.
    bool has_gap() const { return has_gap_; }
    // The next two need an open transaction. `rows` has each key at most once.
    Status add_rows(const std::string& table, std::string_view rows, std::uint64_t count);
    // `retired`: the table's name by now.
    Status add_retired(const std::string& table, const std::string& retired);
    // Saves the CREATE statements of a table and its index before they change. Returns the number of the next record.
    Result<std::uint64_t> add_definitions(const std::string& table);
    bool is_checkpointed(std::uint64_t end) const { return end <= checkpointed_; }  // the records below this number
    std::string free_name() const;  // for the table that is retired next

    bool needs_checkpoint() const;  // a start would have too much to undo and to apply again
    Status collect_checkpoint(stream::StateChanges& changes);
    void checkpoint_done();
    // Returns whether retired tables are no longer needed. The next transaction then drops them.
    Result<bool> release_retired();

  private:
    void remove_checkpointed();
    Status add(const std::string& table, std::string_view rows, std::string_view retired);
    Status restore_rows(const std::string& table, std::string_view rows);

    ViewDatabase& database_;
    std::uint64_t next_ = 0, collected_ = 0, checkpointed_ = 0, removed_below_ = 0;  // numbers of records
    std::uint64_t rows_ = 0;                                                         // since the last checkpoint began
    bool has_gap_ = false;
};

}  // namespace weir::apply

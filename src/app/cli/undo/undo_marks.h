// What the archive lists of one object's removals and UPDATEs, and what each of them has done.
//
// Without --to, an undo takes the last of these statements or refuses. It never falls back to an older removal, because
// that may have erased data on purpose.
#pragma once

#include "archive/reader.h"
#include "catalog/undo.h"

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::cli {

// What the log entries of one erasing DELETE have done.
struct LoggedDeletion {
    std::set<ObjectId> reached = {};             // the relations that it has changed
    std::optional<std::int64_t> count = {};      // of its target's events or rows; nullopt: unknown
    std::optional<LogIndex> end = std::nullopt;  // the entry that records its end; nullopt: none was found
};

// Errors: those of archive::Reader.
class ObjectMarks {
  public:
    // `reader` and `history` outlive it. `marks` are those of the whole history.
    ObjectMarks(archive::Reader& reader, const archive::Listing& history, std::vector<archive::Mark> marks,
                const catalog::LiveShard& live, std::string name);

    Result<std::optional<archive::Mark>> first_removal_after(LogIndex moment);
    Result<std::optional<archive::Mark>> last_removal();
    // Returns the last few DELETEs among a table's edits after that moment that have erased the history of their rows.
    // The table's changes no longer show those.
    Result<std::vector<archive::Mark>> erasing_edits_after(LogIndex moment);
    // Returns why `last` may not be the statement to undo, or else "".
    Result<std::string> doubt_of(const archive::Mark& last);
    // Returns a line for each of the last statements, with the command that undoes it. The newest comes first.
    Result<std::vector<std::string>> candidates(const std::string& command);
    Result<LoggedDeletion> read_deletion(const archive::Mark& mark);

  private:
    // Returns the first or last `count` marks of a table's edits after that index.
    Result<std::vector<archive::Mark>> edits(archive::Mark::Kind kind, LogIndex after, archive::Reader::Side side,
                                             std::size_t count);
    Result<std::optional<std::int64_t>> count_of(const archive::Mark& mark);

    archive::Reader& reader_;
    const archive::Listing& history_;
    std::vector<archive::Mark> marks_;  // of the object, without its edits
    const std::string name_;
    const ShardId shard_;
    ObjectId table_ = {};  // null: the name is not that of a table now
};

// `now` is the object that has this name today, or null. DROPs and marks from before format 7 are matched by name.
bool is_mark_of(const archive::Mark& mark, const std::string& object, const catalog::LiveShard::Object* now);

}  // namespace weir::cli

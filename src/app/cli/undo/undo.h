// What the parts of an undo share.
//
//   undo_command.cc   chooses the removal, and opens the moment before it
//   undo_marks.cc     lists the object's removals, and says when the last one is in doubt
//   undo_drop.cc      restores a dropped object and its flows
//   undo_append.cc    appends the events that a sender has stored under that name since
//   undo_delete.cc    stores removed events or rows again
//   undo_readers.cc   says what each reader of those will see
#pragma once

#include "apply/past_shard.h"
#include "archive/objects.h"
#include "catalog/undo.h"
#include "cli/undo/undo_server.h"

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace weir::cli {

struct UndoOptions {
    std::string object, as, backup, retain;
    bool is_dry_run = false, keeps_old_rows = false, cancels = false, is_only = false;
};

// One row of the command's result.
struct UndoLine {
    std::string name;
    apply::NameType type = apply::NameType::stream;
    std::int64_t count = -1;  // of its events or rows; negative: it gets none
    std::vector<std::string> notes = {};
    std::string reader_kind = {};  // shown instead of `type` for a sink, call or consumer group
};

struct Undoing {
    const Console& console;
    const UndoOptions& options;
    UndoServer& server;
    apply::PastShard& past;
    catalog::LiveShard live;
    bool is_confirmed = false;
    bool has_chosen_moment = false;  // by --to
    std::int64_t retain_ms = 0;
    // The flows that the DELETE after the moment has reached. nullopt: that is not known.
    std::optional<std::set<ObjectId>> reached = std::nullopt;
    bool has_forgotten_ids = false;  // a DELETE since the moment had FORGET IDS
    std::optional<catalog::LiveShard::Deletion> previous_delete = std::nullopt;  // of this object, before the moment
    std::optional<archive::Mark> removal = std::nullopt;  // the object's first one after the moment, if that is known

    std::vector<UndoLine> lines = {};
    std::vector<std::string> risks = {};  // each needs --yes
    bool is_partial = false;              // something could not be brought back

    bool is_of(archive::Mark::Kind kind) const { return removal && removal->kind == kind; }
    bool is_of_oldest_events() const {
        return is_of(archive::Mark::Kind::trim) || is_of(archive::Mark::Kind::retention);
    }
    bool is_of_last_removal() const { return !has_chosen_moment && options.backup.empty(); }
    bool may_change() const { return !options.is_dry_run && (risks.empty() || is_confirmed); }
};

// Both fill `lines` and `risks` first, and then change the cluster if they may.
Status undo_drop(Undoing& undo, const record::Stream& object);
Status undo_delete(Undoing& undo, const record::Stream& object, const catalog::LiveShard::Object& live);
// Whether the removal has only deleted rows that the table did not have, or has not moved a stream's start.
Result<bool> has_removed_nothing(Undoing& undo, const record::Stream& table);
// Returns how many writes since the moment have replaced an existing row. `erased` must be the total number of rows
// that were removed since the moment.
Result<std::int64_t> count_replacements(Undoing& undo, const record::Stream& table, std::int64_t erased);
// Adds a line for each reader of the missing events, and a risk for those that may get a wrong value.
Status describe_readers(Undoing& undo, const catalog::LiveShard::Object& source, const record::Schema& schema);

// What a sender has stored under the name of a dropped object. That stream can be in any shard.
struct NewerEvents {
    std::vector<ShardId> shards;  // the dropped object's shard comes first
    // It has another name once it is set aside. nullopt: an earlier run has moved the events.
    std::optional<catalog::LiveShard::Object> stream = std::nullopt;
};
// Returns nothing if no sender has created the stream again, or if the undo may not replace it.
Result<std::optional<NewerEvents>> find_newer_events(Undoing& undo, const record::Stream& object);
Status describe_newer_events(Undoing& undo, const record::Stream& object, const NewerEvents& newer, UndoLine& line);
// Frees the name, and makes the senders wait.
Status set_newer_events_aside(Undoing& undo, const NewerEvents& newer, const std::string& name);
// Moves the events into the restored object, and lets the senders go on.
Status append_newer_events(Undoing& undo, const NewerEvents& newer, UndoLine& line);

}  // namespace weir::cli

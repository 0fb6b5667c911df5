// What the two kinds of undo share: that of a DROP (undo_drop.cc), and that of a DELETE (undo_delete.cc).
#pragma once

#include "apply/past_shard.h"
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
    bool is_dry_run = false, keeps_old_rows = false, cancels = false;
};

// One row of the command's result.
struct UndoLine {
    std::string name;
    apply::NameType type = apply::NameType::stream;
    std::int64_t count = -1;  // of its events or rows; negative: it gets none
    std::vector<std::string> notes = {};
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

    std::vector<UndoLine> lines = {};
    std::vector<std::string> risks = {};  // each needs --yes
    bool is_partial = false;              // something could not be brought back

    bool may_change() const { return !options.is_dry_run && (risks.empty() || is_confirmed); }
};

// Both fill `lines` and `risks` first, and then change the cluster if they may.
Status undo_drop(Undoing& undo, const record::Stream& object);
Status undo_delete(Undoing& undo, const record::Stream& object, const catalog::LiveShard::Object& live);

}  // namespace weir::cli

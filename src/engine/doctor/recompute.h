// A view's rows once more, and its late rows, windows and counters, from journal and segments alone, compared with
// those that view.db has. Offline: for doctor. Derived streams are compared byte by byte (detail/replay.h).
//
// It reads as a build does (apply/flows/build.h) and shares with it the operator and the reading of a batch, but
// neither the walk nor the writing of rows, so that a mistake in those shows. Memory: a batch, a page of the operator's
// cache; groups and rows are spilled to a folder that the caller gives.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "durable/checkpoint.h"
#include "os/disk.h"
#include "planner/flow_plan.h"
#include "record/schema.h"
#include "store/database.h"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace weir::apply {

constexpr std::size_t differences_told_max = 3;

struct RecomputedView {
    std::string why_not;  // not empty: it was not compared, and the rest is 0
    std::uint64_t events = 0;
    bool reads_rows = false;        // `events` also counts rows of tables and views
    std::uint64_t rows = 0;         // compared
    std::uint64_t unchecked = 0;    // rows that may be of events which retention has removed, or that EVERY holds back
    std::uint64_t differences = 0;  // of rows; the first of them are told
    std::vector<std::string> told;  // "window_start = ..., status = 200: n is 5 in the view, 4 from the events"
    // What else is not as the events make it: at most one line each for late rows, windows and counters. Where
    // retention has removed events they are not compared.
    std::vector<std::string> beside;

    void note(const std::string& difference) {
        if (differences++ < differences_told_max) told.push_back(difference);
    }
};

using StreamRecords = std::map<ObjectId, StreamRecord>;
using ViewRecords = std::map<ObjectId, ViewRecord>;

// A flow's definition and its streams', as the checkpoint has them. Errors: corrupt, invalid_argument, forbidden.
struct RecordedPlan {
    FlowPlan flow;
    bool from_now = false;
    record::StreamPtr own;  // of a derived stream or a table
};
// `view_db` has the registered schemas; null: no events will be read.
Result<RecordedPlan> recorded_plan(ObjectId id, const ViewRecord& view, const StreamRecords& streams,
                                   const ViewRecords& views, store::Database* view_db = nullptr);

struct RecomputeInput {
    std::string shard_dir;
    std::string spill_dir;  // exists, empty, the caller's to remove
    ObjectId view_id;
    const ViewRecord& view;
    const StreamRecord& stream;              // as of the checkpoint, at whose index view.db stands
    log::Leaps leaps = nullptr;              // of append time, that were followed by then
    const StreamRecords* streams = nullptr;  // all of the checkpoint's; null will do for a view without a join
    const ViewRecords* views = nullptr;      // likewise; null will do for a flow that reads no view
};

// Errors: corrupt (journal or segments; what a definition says), io, disk_full (the spill folder).
Result<RecomputedView> recompute_view(os::Disk& disk, store::Database& view_db, const RecomputeInput& input);

}  // namespace weir::apply

// The stored inputs of a flow, read again offline: for doctor. A joined table is made anew from its first change, so
// this shares neither overlays nor the step with a build, and a mistake in those shows.
#pragma once

#include "definitions/tables.h"
#include "doctor/recompute.h"
#include "durable/stored_events.h"
#include "flow/joins.h"
#include "flow/table.h"
#include "planner/flow_plan.h"
#include "record/json.h"
#include "stream/state_drafts.h"

#include <memory>
#include <string>
#include <vector>

namespace weir::apply {

// Why a flow cannot be computed again, if it is older than the source's last Remove or Compact. Otherwise "".
std::string removed_since(const StreamRecord& source, const ViewRecord& flow);

class Replay {
  public:
    // All outlive it.
    Replay(os::Disk& disk, const RecomputeInput& input, stream::StateDrafts& drafts)
        : disk_(disk), input_(input), drafts_(drafts), batches_(disk, input.shard_dir, limits::partitions_max) {}

    // Errors, here and below: corrupt, io, disk_full.
    Status open(const FlowPlan& plan);
    // Why the events or the changes of tables that the flow has read are not all there; empty: they are.
    std::string missing(const std::vector<record::StreamPtr>& sources) const;
    Joins* joins() const { return joins_.get(); }  // null: it has none
    // Brings the joined tables to where an event of this index saw them.
    Status advance_tables(LogIndex index);
    // With all of its changes.
    Result<Table*> whole_table(const record::StreamPtr& changes);
    JournalWalk journal(ObjectId stream) const {
        return {disk_, stream_dir(input_.shard_dir, stream), input_.streams->at(stream).journal};
    }
    Status read(const record::Stream& stream, const log::JournalRecord& record, bool wants_records,
                const OnRows& on_rows);

  private:
    struct History {
        record::StreamPtr changes;
        std::unique_ptr<Table> table;
        JournalWalk journal;
    };
    Result<History*> add_table(const record::StreamPtr& changes);
    Status advance(History& history, LogIndex through);

    os::Disk& disk_;
    const RecomputeInput& input_;
    stream::StateDrafts& drafts_;
    StoredBatches batches_;
    std::vector<History> tables_;
    std::unique_ptr<Joins> joins_;
    int semantics_ = 0;
    record::JsonDecoder decoder_;
    record::ColumnBatch columns_;
};

// recompute_view() of a derived stream or a table.
Result<RecomputedView> recompute_derived(os::Disk& disk, store::Database& view_db, const RecomputeInput& input,
                                         const RecordedPlan& recorded, stream::StateDrafts& drafts);
// The same of a row view: from the rows that its tables and views have, and from the events of its streams.
Result<RecomputedView> recompute_rows(os::Disk& disk, store::Database& view_db, const RecomputeInput& input,
                                      const FlowPlan& plan, stream::StateDrafts& drafts);

}  // namespace weir::apply

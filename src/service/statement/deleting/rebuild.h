// What the events of a DELETE have become in derived streams and tables, and the entry of DELETE ... REBUILD.
#pragma once

#include "definitions/rebuild_obstacles.h"
#include "log/entry.h"
#include "query/journal_look_up.h"
#include "statement/deleting/delete_search.h"

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace weir::statement {

// Follows the traces in the journals (log/origins.h). Errors: too_large, and those of query::JournalLookUp.
class EventTrace {
  public:
    static Result<EventTrace> open(const Context& context, const Doomed& target);

    // Call it for a derived stream or table after those that it reads. A flow that is left out or forgotten
    // passes no events on.
    Result<query::TracedEvents> follow(const apply::ViewDefinition& flow);
    bool has_all_events() const { return has_all_events_; }  // the target has lost none before
    void forget(ObjectId flow) { deleted_.erase(flow); }

  private:
    explicit EventTrace(query::JournalLookUp journals) : journals_(std::move(journals)) {}

    query::JournalLookUp journals_;
    std::map<ObjectId, query::EventPlaces> deleted_;  // none is empty
    query::EntrySpan entries_;                        // that have stored them
    bool has_all_events_ = true;
};

// Appends a Remove for each partition of `places`.
void add_removes(ObjectId stream, const query::EventPlaces& places, std::vector<log::Remove>& removes);

bool fits_in_entry(const log::Retract& retract);

// Returns the numbers of the sink's dead letters whose texts and integers the view has in one of its rows, ascending.
Result<std::vector<std::int64_t>> letters_with_rows(const Run& run, const record::Stream& view,
                                                    const ConnectorCopies& sink);

struct RebuildPlan {
    enum class Fate : std::uint8_t {
        traced,     // a derived stream or table loses what it has made of the events
        rebuilt,    // a view is corrected, or follows by itself
        refreshed,  // a view is run again
        kept,       // KEEP RESULTS OF names it, or it has an obstacle
        unchanged,  // it reads only flows that keep their results
    };
    struct Flow {
        apply::ViewPtr definition;
        Fate fate = Fate::unchanged;
        query::TracedEvents events = {};
    };
    std::vector<Flow> flows;                             // each after its sources
    log::Retract entry;                                  // its step is `check`
    std::vector<apply::RebuildObstacle> obstacles = {};  // those that the definitions and traces show
};

// Errors: those of EventTrace; invalid_argument, if a flow in `spared` only follows others.
Result<RebuildPlan> plan_rebuild(const Context& context, const apply::Definitions& all, const Doomed& target,
                                 std::span<const ObjectId> spared);

}  // namespace weir::statement

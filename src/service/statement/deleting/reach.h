// How a DELETE affects a flow that is its target or reads its target. These functions read only definitions.
#pragma once

#include "base/result.h"
#include "definitions/definitions.h"
#include "sql/row_plan.h"

#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace weir::statement {

// Returns the ids of the flow's sources that have events, which are all but its tables and views.
std::vector<ObjectId> event_sources(const apply::Definitions& all, const apply::ViewDefinition& flow);
// Returns the flows that read the relation, directly or through others. Each comes after its sources.
std::vector<apply::ViewPtr> flows_behind(const apply::Definitions& all, ObjectId relation);
// Whether the relation or one of those flows is being built or replaced, or a replacement reads one of them.
bool has_build_behind(const apply::Definitions& all, ObjectId relation);

// What a flow keeps of the rows and events that are deleted from its sources.
enum class KeptData : std::uint8_t {
    none,         // its rows follow from the present rows of tables and views
    results,      // it keeps the results that it computed from them, so CASCADE searches it
    last_result,  // it keeps them until its next refresh, so CASCADE requests a refresh
};
KeptData kept_data(const apply::Definitions& all, const apply::ViewDefinition& flow);

// Errors: conflict, if a refresh would bring the rows back, or if they can only be deleted in the flow's sources.
Status check_can_delete_from(const apply::Definitions& all, const apply::ViewDefinition& flow);

// Returns an empty plan unless the flow is a row view that can be planned.
sql::RowPlan steps_of(const apply::Definitions& all, const apply::ViewDefinition& flow);

// Whether the flow's rows disappear without a search. That requires that the flow follows the rows of its sources, has
// no KEEP, and reads none of the streams that the DELETE has `reached`.
bool follows_deleted_rows(const apply::Definitions& all, const apply::ViewDefinition& flow,
                          std::span<const ObjectId> reached);
// Whether the flow is a row view that keeps events only in clock steps (sql::RowStep::Kind::clock). Such a view loses
// the events that are deleted from their stream.
bool follows_events(const apply::Definitions& all, const apply::ViewDefinition& flow);
// Whether the flow keeps only the top-ranked events of a stream, so that no other event can replace a deleted one.
bool keeps_first_events(const apply::Definitions& all, const apply::ViewDefinition& flow);

// For a flow that the DELETE does not reach: whether it counts the deleted events twice if they are sent again, and the
// sentence that tells the user what the flow keeps.
bool counts_resent_events(const apply::Definitions& all, const apply::ViewDefinition& flow);
std::string repeat_note(const apply::ViewDefinition& flow);

// Returns the flows that join their events with this relation on arrival, directly or through row views.
std::vector<apply::ViewPtr> joiners_on_arrival(const apply::Definitions& all, ObjectId relation);

// Whether it is a view whose KEEP removes rows. Those stay in the targets of its sinks.
inline bool removes_old_rows(const record::Stream& relation) {
    return relation.view && relation.view->keep_ms >= 0 && relation.view->keep_ms != record::retain_forever_ms;
}

}  // namespace weir::statement

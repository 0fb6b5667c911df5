// Whether reading a view's events again gives the rows that it has. This follows from the definitions and from a few
// facts about each stream, so apply, a plan and the answer of a statement decide alike.
#pragma once

#include "base/ids.h"
#include "definitions/definitions.h"
#include "sql/view_statements.h"

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace weir::apply {

// What has happened to the events of a stream, or to the rows of a view.
struct Past {
    bool has_expired = false;  // by RETAIN or MAX. Of a rollup: it counts windows that its source no longer has
    bool is_compacted = false;
    bool has_deletions = false;
    std::int64_t first_arrival_ms = INT64_MIN, last_arrival_ms = INT64_MIN;  // INT64_MIN: none, or it is not known
    std::vector<std::int64_t> start_offsets = {};                            // by partition, for a trial
    std::vector<std::int64_t> end_offsets = {};                              // for an undo
};
using FindPast = std::function<Past(ObjectId)>;

// One reason why a build cannot repeat what a view has done.
struct InputChange {
    enum class Kind : std::uint8_t { expired, compacted, kept_rows, purged, from_now, joined };
    Kind kind = Kind::expired;
    std::string name;                   // of the stream, of the view, or of what it joins
    std::int64_t until_ms = INT64_MAX;  // it concerns no event that was appended later

    std::string text() const;  // a clause that can follow "because"
};
std::vector<InputChange> input_changes(const Definitions& present, const ViewDefinition& view, const FindPast& past_of);

// Returns a table or view that the flow has joined events with on arrival, and whose rows have changed since. Null:
// there is none.
ViewPtr changed_partner(const Definitions& present, const ViewDefinition& flow, const FindPast& past_of);

// Returns the reasons why the view `next` would lack events that `old` has counted, or that its own streams
// once had. They are of the first four kinds.
std::vector<InputChange> missed_events(const Definitions& present, const ViewDefinition& old,
                                       const sql::CreateView& next, const FindPast& past_of);

// Whether each row of a view that groups a stream still has its group in the view's state, unless a limit has closed
// it.
inline bool has_all_state(const ViewDefinition& view, const sql::CreateView& stored) {
    return !stored.lateness_ms && view.kept_before_ms == INT64_MIN;
}

}  // namespace weir::apply

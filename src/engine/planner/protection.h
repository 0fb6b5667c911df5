// Finds the PROTECTED relations that a removal reaches through flows (sql/protection.h). Pure functions.
//
// Every flow can lose the rows that are deleted from its sources. A refreshed view keeps nothing of its own, so it also
// loses what they lose in any other way. Its inputs therefore refuse all that a protected relation does.
#pragma once

#include "definitions/definitions.h"
#include "sql/stream_statements.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

// Returns a protected flow that reads `source`, directly or through others. Null: there is none. Linear in the number
// of flows.
record::StreamPtr protected_reader(const Definitions& present, ObjectId source);

// Returns the relation if it is protected, or else a protected flow that depends on it as the input of a refreshed
// view. Null: there is none.
record::StreamPtr guard_of(const Definitions& present, const record::StreamPtr& relation);

// A table or a plain view that is named in the query of a refreshed view.
struct GuardedInput {
    std::string name;
    record::StreamPtr guard;  // the refreshed view if it is protected, or else a protected reader of it
};
std::vector<GuardedInput> guarded_inputs(const Definitions& present);

// For a removal of rows. Errors: conflict, if `removal` is not empty, and the relation or a reader is protected.
Status check_may_lose(const Definitions& present, std::string_view name, std::string_view removal);
// For a removal that incremental flows do not follow. Errors: conflict, if it is not empty and there is a guard_of().
Status check_unguarded(const Definitions& present, std::string_view name, std::string_view removal);
// The same for what a new definition removes.
Status check_may_redefine(const Definitions& present, const record::Stream& from, const sql::CreateStream& to);
// Errors: conflict, if the relation is protected, or with `cascades` one of its readers.
Status check_may_drop(const Definitions& present, ObjectId id, bool cascades);

}  // namespace weir::apply

// What a statement about a stream leaves to the server: the table of time zones, the SEMANTICS of its CHECKs, and
// whether the data format allows it.
#pragma once

#include "base/format.h"
#include "base/result.h"
#include "record/schema.h"
#include "sql/stream_statements.h"

namespace weir::sql {

// For statements as they were sent, not for stored ones. `present`: of the stream that has this name, or null.
// Errors: invalid_argument (a FORMAT that is a mistake), recovering (it needs a newer format).
Status settle_stream(CreateStream& statement, const record::Schema* present, Format in_force);
Status settle_stream(AlterStream& statement, Format in_force);
// After settle_stream(), for a user's statement: its new VARCHAR(n) and DECIMAL(p, s) columns reject what does not fit.
// A column that was stored without a limit gets none, and neither does any while an older format is in force.
void settle_limits(CreateStream& statement, const record::Schema* present, Format in_force);
void settle_limits(AlterStream& statement, Format in_force);
// Only an undeclared stream may remember ids for longer than it keeps events, because nobody chose its DEDUP WITHIN.
bool ids_outlive_events(const CreateStream& stream);

}  // namespace weir::sql

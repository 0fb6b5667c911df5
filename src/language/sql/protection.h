// What removes data, and so what a PROTECTED stream, table or view refuses. Pure functions.
//
// The catalog checks new definitions, statement/ checks a DELETE, and a source checks its mirrors. Apply checks the
// entries that name no version of a definition (planner/protection.h).
#pragma once

#include "base/result.h"
#include "record/stream.h"
#include "sql/stream_statements.h"
#include "sql/view_statements.h"

#include <string>
#include <string_view>

namespace weir::sql {

// Returns what a new definition would remove: "column note would be dropped". Empty: nothing.
std::string removal_text(const record::Stream& from, const CreateStream& to);
std::string removal_text(const CreateView& from, const CreateView& to);  // both as stored_view() gives them

// Returns "ALTER TABLE orders SET PROTECTED".
std::string protect_sql(const record::Stream& relation);
// conflict. `removal` is a sentence such as removal_text() returns.
Error protected_error(const record::Stream& relation, std::string_view removal);
// The same for a relation of another shard. `kind` is "stream", "table" or "view".
Error protected_error(std::string_view kind, const std::string& name, std::string_view removal);
// Returns that error if the relation is protected and `removal` is not empty.
Status check_unprotected(const record::Stream& relation, std::string_view removal);

}  // namespace weir::sql

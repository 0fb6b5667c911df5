// The second step of the front end, in SEMANTICS 3: values are converted where their type would otherwise give a wrong
// answer. Comparisons are the third step (comparisons.h). Private to sql/.
//
//   a time where text is wanted       CAST(ts AS TEXT), json_object('t', ts): RFC 3339
//   a number where a time is wanted   bucket(payload->>'t', '1d'): seconds or milliseconds by its size
//   a date in a sum                   current_date - 7: days
//   text where a number is wanted     its number, or NULL with a warning
//   JSON that is sorted               text that says a number is that number
//   first(), last(), arg_max()        get the keys that order events
#pragma once

#include "base/result.h"
#include "sql/detail/cursor.h"
#include "sql/detail/edits.h"
#include "sql/detail/scopes.h"

#include <string>
#include <vector>

namespace weir::sql {

// Errors: invalid_argument with position (a literal that is not a time).
Status convert_by_type(const Cursor& cursor, const Scopes& scopes, std::vector<Edit>& edits,
                       std::vector<std::string>& warnings);

}  // namespace weir::sql

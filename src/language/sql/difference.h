// The ALTER statements that bring a stream or a table closer to another definition. They are only proposals: whether
// one can run is for its own checks to say.
#pragma once

#include "base/result.h"
#include "record/schema.h"
#include "sql/stream_statements.h"

#include <functional>
#include <string>
#include <vector>

namespace weir::sql {

struct Alteration {
    std::string statement;
    std::string loss = {};  // what it removes, or stops hiding; empty: nothing
};

struct Difference {
    // In the order in which to try them. Compare again after each one, because the others may use old names.
    std::vector<Alteration> alterations;
    std::vector<std::string> notes;  // about differences that stay
};

// `wanted` is as it was parsed. The order of columns does not count, and neither do the columns and the SELECT of a
// derived stream or table. Omitted clauses are as in keep_stored_clauses(). A stored column for which
// `is_kept` is true is never dropped. Errors: conflict, if no ALTER can change what differs.
Result<Difference> difference(const CreateStream& stored, const CreateStream& wanted,
                              const std::function<bool(const record::Column&)>& is_kept);

// Returns the paths that `from` masks, and `to` does not mask or masks in another way.
std::string lost_masks(const record::Schema& from, const record::Schema& to);

}  // namespace weir::sql

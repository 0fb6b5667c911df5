// A definition has the doubts that its SELECT and its CHECKs would have in a query. They are never stored, so an old
// definition also gets those of a later version.
#pragma once

#include "base/warning.h"
#include "binder/rewrite.h"
#include "sql/statement.h"

#include <vector>

namespace weir::sql {

// As in a RewrittenQuery.
struct FlowDoubts {
    Warnings warnings = {};
    std::vector<Member> members = {}, ordered_texts = {};
    std::vector<std::string> old_results = {};
    std::vector<SampledUse> sampled = {};
};

// Takes a statement as it was sent or as it is stored. Only the CREATE of a stream, a table or a view has doubts. Those
// of a refreshed view come from its runs instead.
FlowDoubts flow_doubts(const Statement& statement, const FindShape& find);

}  // namespace weir::sql

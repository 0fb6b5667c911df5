// The SQL that stands for counter_rate(), counter_increase() and histogram_percentile(). restructure.cc puts it in the
// place of the groups of a SELECT. Private to binder/.
//
// A series grows evenly from one point to the next, and each slot gets its part of that increase. So the results add
// up, both over labels and over time. A slot is the part of a bucket that is in the range of WHERE. The times before
// and after that range are two more slots, which the result leaves out.
//
// The SQL has these steps, of which scans compute the first two:
//
//   increases   how much the series grew up to each point, and since when. The range is widened to find neighbours
//   sums        the increases with the same keys, the same first slot and the same last slot, added up
//   starts      for a series whose first point is in the range: the previous export of its process
//   parts       one row for each slot of the sums
//   the result  the parts, grouped by slot
#pragma once

#include "base/result.h"
#include "base/warning.h"
#include "binder/edits.h"
#include "binder/from_columns.h"
#include "binder/places.h"
#include "syntax/tree.h"

#include <functional>
#include <span>
#include <string_view>
#include <vector>

namespace weir::sql {

bool is_metric_call(const syntax::Expr& expr);

// Returns a warning if a SELECT calls histogram_percentile() and groups by the bucket label `le`.
Warnings metric_doubts(const syntax::Tree& tree);

struct MetricSelect {
    std::string_view text;  // of the statement
    const syntax::Tree& tree;
    const syntax::Select& select;
    const FromColumns& from;
    const FindShape& find;
    std::span<const syntax::Expr*const> keys, aggregates;
    std::function<std::vector<Edit>(const syntax::Expr&)> aliases_expanded;  // replaces aliases by their items
};

// Returns a query whose columns are the keys and then the aggregates. Errors: invalid_argument with position.
Result<Placed> metric_groups(const MetricSelect& select);

}  // namespace weir::sql

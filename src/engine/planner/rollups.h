// Which rollups can count an event whose window their source has removed.
#pragma once

#include "sql/view_statements.h"

namespace weir::apply {

// Whether the rollup has the same result if a row of its source comes in several parts, each made of some of the row's
// events. A sum of sums or counts has, and so have the least of minima and the greatest of maxima. Both definitions are
// stored ones. Apply computes by this answer, so another answer needs a new SEMANTICS.
bool adds_up_events(const sql::CreateView& rollup, const sql::CreateView& source);

}  // namespace weir::apply

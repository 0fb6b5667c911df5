// sum, total and avg of queries, whose REALs are rounded once (exact_sum.h): the same answer in whatever order rows
// come, and the one that a view has. Text that is not a number is left out. Private to store/.
//
//   weir_sum(p), weir_total(p), weir_avg(p, n)   the same of sums that were made before: p is an integer, or
//                                                ExactSum::encode() as a blob; n is how many numbers it has
#pragma once

#include "store/detail/function_table.h"

namespace weir::store::detail {

// In the place of SQLite's, on a connection that runs nothing.
Status register_sum_functions(sqlite3* db, Warnings* warnings);

}  // namespace weir::store::detail

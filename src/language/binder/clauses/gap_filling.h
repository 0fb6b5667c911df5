// The SQL that stands for time_bucket_gapfill(), locf() and interpolate(). restructure.cc puts it around the groups of
// a SELECT. Private to binder/.
#pragma once

#include "base/result.h"
#include "syntax/tree.h"

#include <functional>
#include <string>

namespace weir::sql {

bool is_gapfill_call(const syntax::Expr& expr);
bool is_fill_call(const syntax::Expr& expr);  // locf() or interpolate()

struct GapBuckets {
    std::string of_row;  // the bucket of an input row
    std::string series;  // a SELECT of every bucket between the bounds, perhaps more than once, as "gap bucket"
};

// Bounds that the call lacks come from the comparisons in `where` of a term that passes `is_time`.
// Errors: invalid_argument with position.
Result<GapBuckets> gap_buckets(const syntax::Tree& tree, const syntax::Expr& call, const syntax::Expr* where,
                               const std::function<bool(const syntax::Expr&)>& is_time);

// The columns of the rows in which gaps are filled.
struct FilledRows {
    std::string bucket = {};
    std::string keys = {};    // the other terms of GROUP BY, as a list; may be empty
    std::string marker = {};  // NULL in a gap
};

// `before` stands for the value before the first group. With `skips_nulls`, a group whose value is NULL is a gap too.
std::string carried_value(const FilledRows& rows, const std::string& value, const std::string& before,
                          bool skips_nulls);
std::string interpolated_value(const FilledRows& rows, const std::string& value);

}  // namespace weir::sql

// The range of time that a WHERE selects. Private to binder/.
#pragma once

#include "syntax/tree.h"

#include <functional>
#include <string>
#include <vector>

namespace weir::sql {

struct TimeBounds {
    std::string start, finish;               // SQL; empty: it is unknown. `finish` is not included
    std::vector<const syntax::Expr*> tests;  // the AND terms that `start` and `finish` fully replace

    void limit(const syntax::Tree& tree, const syntax::Expr& value, bool is_start, bool is_included);
};

// Reads the comparisons of a term that passes `is_time` with values that read no column.
TimeBounds time_bounds_in(const syntax::Tree& tree, const syntax::Expr* where,
                          const std::function<bool(const syntax::Expr&)>& is_time);

}  // namespace weir::sql

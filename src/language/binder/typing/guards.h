// Finds out whether the constants and parameters of a statement make a part of it irrelevant. For example, if ?1 is
// 'all', then `n < ?1` does not matter in `?1 = 'all' OR n < ?1`. Private to binder/.
#pragma once

#include "binder/rewrite.h"
#include "syntax/tree.h"

#include <cstdint>
#include <span>

namespace weir::sql::binder {

enum class Guard : std::uint8_t {
    none,
    undecided,  // the part is guarded by a condition on parameters that only SQLite can evaluate
    closed,     // no result depends on the part
};

// Looks at each AND, OR, CASE and iif() around `part`, including those in outer queries. Takes time linear in the size
// of the tree.
Guard guard_of(const syntax::Tree& tree, std::span<const Argument> arguments, const syntax::Expr& part);

}  // namespace weir::sql::binder

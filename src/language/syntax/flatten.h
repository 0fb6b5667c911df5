// Rewrites long chains so that SQLite can read them. Its parser has a stack of 100 entries, and its trees are at most
// 1,000 high, where a list of ORs is as high as it is long.
#pragma once

#include "syntax/tree.h"

#include <string>
#include <string_view>

namespace weir::syntax {

// Returns `text` with the same meaning: without the parentheses that chains of operators do not need, with each CASE
// in an ELSE merged into the outer one, and with long lists of OR and AND in groups. `tree` is that of `text`, in
// Grammar::sqlite.
std::string flattened(std::string_view text, const Tree& tree);

}  // namespace weir::syntax

// unnest() and its relatives, in FROM or among the items of a SELECT, become json_each().
#pragma once

#include "base/result.h"
#include "binder/edits.h"
#include "binder/rewrite.h"
#include "syntax/tree.h"

#include <cstddef>
#include <string_view>
#include <vector>

namespace weir::sql {

// Returns the edits for one such call, or none if the tree has none left. `find` is null for a materialized view, where
// an alias can name the columns of json_each(). Errors: invalid_argument with position.
Result<std::vector<Edit>> respell_unnest(const syntax::Tree& tree, const FindShape* find);

bool is_unnest_name(std::string_view name);
std::ptrdiff_t count_unnests(const syntax::Tree& tree);

}  // namespace weir::sql

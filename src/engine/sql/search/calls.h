// Replaces the calls of search() in a text, before anything else reads it. Private to sql/.
#pragma once

#include "base/result.h"
#include "sql/binder/binder.h"
#include "sql/search.h"
#include "syntax/tree.h"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

bool calls_search(const syntax::Tree& tree);

// `tree` is that of `text`, and `calls` are the binder's. Errors: invalid_argument with a position.
Result<ExpandedSearches> expand_searches(std::string_view text, const syntax::Tree& tree,
                                         const binder::SearchCalls& calls, std::span<const Argument> arguments = {});

}  // namespace weir::sql

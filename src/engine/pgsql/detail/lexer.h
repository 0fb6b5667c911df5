// Text cut into tokens by PostgreSQL's rules, and written as our parser expects them: bare words in lower case, all
// strings in plain quotes, ~~ as LIKE, and no `pg_catalog.` in front of a name.
#pragma once

#include "base/result.h"
#include "syntax/tokens.h"

#include <deque>
#include <string>
#include <string_view>
#include <vector>

namespace weir::pgsql::detail {

// An `end` token is last. Positions are those of `text`. The tokens are slices of `text` or of `texts`.
// Errors: invalid_argument with position.
Result<std::vector<syntax::Token>> read_tokens(std::string_view text, std::deque<std::string>& texts);

// Whether `list`, words with a space between two, has this one.
bool is_listed(std::string_view list, std::string_view word);

}  // namespace weir::pgsql::detail

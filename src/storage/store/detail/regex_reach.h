// Tells from a regular expression's text whether all its matches in a text can be found in linear time. Private to
// store/.
#pragma once

#include <string_view>

namespace weir::store::detail {

// Whether a search may read far beyond the match that it returns, again and again. That needs a repetition without a
// bound which must be followed by more, and a way to match without it, as in `a.*z|a`. In doubt it says yes. Flows
// depend on the answer, so it must not change.
bool may_read_ahead(std::string_view pattern);

}  // namespace weir::store::detail

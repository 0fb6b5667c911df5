// Recognises binary files that people take for tables or archives of events, so that their bytes are never sent as
// text.
#pragma once

#include "base/result.h"

#include <string_view>

namespace weir::cli {

// `first`: the first bytes of a file. Errors: corrupt, which names the format and says what to do.
Status refuse_binary_format(std::string_view first);

}  // namespace weir::cli

// Finds the streams whose watermarks one sender's wrong clock can move ahead.
#pragma once

#include "definitions/definitions.h"

#include <string>
#include <string_view>

namespace weir::catalog {

// Returns a warning that names the cure, if this stream or one that is derived from it takes its event times from the
// senders without CLOCKS UNTRUSTED. Returns "" otherwise, also for an unknown name.
std::string trusted_clocks_warning(const apply::Definitions& present, std::string_view name);

}  // namespace weir::catalog

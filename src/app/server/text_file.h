// A whole file of text that a user names: a script, the configuration, a value that stands in no variable.
#pragma once

#include "base/result.h"

#include <cstddef>
#include <string>
#include <string_view>

namespace weir::server {

// "-" is stdin. Text comes as UTF-8 (record/text_encoding.h); a byte order mark, which editors put in front, is no part
// of it. `what` names it in an error: "a script". Errors: not_found, io, corrupt, too_large (over `bytes_max`, whole
// MiB: no more is read of what has no end).
Result<std::string> read_text_file(const std::string& path, std::size_t bytes_max, std::string_view what);

}  // namespace weir::server

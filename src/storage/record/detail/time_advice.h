// What to tell the sender of a time that cannot be read. Off the fast path.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace weir::record::detail {

// Why `text` is no time, and what to declare. A FORMAT that it names reads `text`.
std::string time_fault(std::string_view text);
std::vector<std::string> formats_that_read(std::string_view text);

}  // namespace weir::record::detail

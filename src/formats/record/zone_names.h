// The names of the time zones that are built into the program.
#pragma once

#include <string_view>
#include <vector>

namespace weir::record {

// Returns all names in this version of the table of time zones, sorted. An unknown version has none.
std::vector<std::string_view> zone_names(std::string_view table);

}  // namespace weir::record

// The time zones that are built into the program: their names, and how their clocks step.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace weir::record {

// Returns all names in this version of the table of time zones, sorted. An unknown version has none.
std::vector<std::string_view> zone_names(std::string_view table);

// Returns the longest time that divides a day, all offsets of the zone since `since_ms`, and all times at which they
// changed. For an unknown zone, that is a second.
std::int64_t zone_grain_ms(std::string_view table, std::string_view name, std::int64_t since_ms);

}  // namespace weir::record

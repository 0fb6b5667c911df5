// The zone that a proposal takes for times that end in an abbreviation such as EST.
#pragma once

#include <array>
#include <string_view>

namespace weir::record::detail {

struct ZoneAbbreviations {
    std::string_view winter, summer, zone;
};

// IST is missing, because India, Ireland and Israel share it. CST and BST have other meanings too, so a note names the
// zone that was taken.
inline constexpr auto zone_abbreviations = std::to_array<ZoneAbbreviations>({
    {"EST", "EDT", "America/New_York"},
    {"CST", "CDT", "America/Chicago"},
    {"MST", "MDT", "America/Denver"},
    {"PST", "PDT", "America/Los_Angeles"},
    {"GMT", "BST", "Europe/London"},
    {"WET", "WEST", "Europe/Lisbon"},
    {"CET", "CEST", "Europe/Berlin"},
    {"EET", "EEST", "Europe/Helsinki"},
    {"MSK", "MSD", "Europe/Moscow"},
    {"JST", "JDT", "Asia/Tokyo"},
    {"KST", "KDT", "Asia/Seoul"},
    {"AEST", "AEDT", "Australia/Sydney"},
    {"NZST", "NZDT", "Pacific/Auckland"},
});

}  // namespace weir::record::detail

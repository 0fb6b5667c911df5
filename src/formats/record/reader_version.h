// Which rules turned an event's JSON into columns. Each stored batch says it, and whoever reads its events again uses
// the same: an event keeps the values that it had when it was accepted. New rules get a new version; the earlier ones
// stay (detail/json_value.h). A new table of time zones gets a new version, too (time_rule.h).
#pragma once

#include <cstdint>

namespace weir::record {

enum class ReaderVersion : std::uint8_t {
    first = 0,   // batches that name none: numbers, booleans and times are read only as JSON and RFC 3339 write them
    second = 1,  // text and numbers are converted where nothing is lost, and times read in all their common forms
    // The later ones belong to format 3. They read t and f, and reject times that the second one misread.
    third_with_zones_2025b = 2,  // for a stream that has not adopted the next table of time zones
    third = 3,
    // These two belong to format 5. They are the two before them, except that a null value is a tombstone (json.h).
    tombstones_with_zones_2025b = 4,
    tombstones = 5,
};
constexpr ReaderVersion reader_version = ReaderVersion::third;  // of new events, unless they can be tombstones
constexpr ReaderVersion reader_version_max = ReaderVersion::tombstones;

constexpr bool reads_tombstones(ReaderVersion reader) {
    return reader == ReaderVersion::tombstones || reader == ReaderVersion::tombstones_with_zones_2025b;
}
constexpr bool reads_zones_2025b(ReaderVersion reader) {
    return reader < ReaderVersion::third || reader == ReaderVersion::tombstones_with_zones_2025b;
}

}  // namespace weir::record

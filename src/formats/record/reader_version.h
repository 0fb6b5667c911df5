// Which rules turned an event's JSON into columns. Each stored batch says it, and whoever reads its events again uses
// the same: an event keeps the values that it had when it was accepted. New rules get a new version; the earlier ones
// stay (detail/json_value.h). A new table of time zones gets a new version, too (time_rule.h).
#pragma once

#include <cstdint>

namespace weir::record {

enum class ReaderVersion : std::uint8_t {
    plain = 0,  // batches that name none: numbers, booleans and times are read only as JSON and RFC 3339 write them
    converting = 1,  // text and numbers are converted where nothing is lost, and times read in all their common forms
    // The later ones read t and f, and reject times that `converting` misread.
    strict_with_zones_2025b = 2,  // for a stream that has not adopted the next table of time zones
    strict = 3,
    // These are the two before them, except that a null value is a tombstone (json.h).
    tombstones_with_zones_2025b = 4,
    tombstones = 5,
};
constexpr ReaderVersion reader_version = ReaderVersion::strict;  // of new events, unless they can be tombstones
constexpr ReaderVersion reader_version_max = ReaderVersion::tombstones;

// Other code asks these functions, and never compares versions.
// Text and numbers are converted to a column's type where nothing is lost.
constexpr bool converts_values(ReaderVersion reader) {
    return reader >= ReaderVersion::converting;
}
// A BOOLEAN can be t or f, as PostgreSQL writes it.
constexpr bool reads_boolean_letters(ReaderVersion reader) {
    return reader > ReaderVersion::converting;
}
// A time is rejected if its zone's name or the width of its numbers does not fit.
constexpr bool reads_times_strictly(ReaderVersion reader) {
    return reader > ReaderVersion::converting;
}
// A null value is a tombstone.
constexpr bool reads_tombstones(ReaderVersion reader) {
    return reader == ReaderVersion::tombstones || reader == ReaderVersion::tombstones_with_zones_2025b;
}
// Times are read with the first table of time zones.
constexpr bool reads_zones_2025b(ReaderVersion reader) {
    return reader < ReaderVersion::strict || reader == ReaderVersion::tombstones_with_zones_2025b;
}

}  // namespace weir::record

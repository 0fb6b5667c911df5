// Which rules turned an event's JSON into columns. Each stored batch says it, and whoever reads its events again uses
// the same: an event keeps the values that it had when it was accepted. New rules get a new version; the earlier ones
// stay (detail/first_reader.h).
#pragma once

#include <cstdint>

namespace weir::record {

enum class ReaderVersion : std::uint8_t {
    first = 0,   // batches that name none: numbers, booleans and times are read only as JSON and RFC 3339 write them
    second = 1,  // text and numbers are converted where nothing is lost, and times read in all their common forms
};
constexpr ReaderVersion reader_version = ReaderVersion::second;  // of what is accepted now

}  // namespace weir::record

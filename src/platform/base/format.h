// The data format: which version of the program can read what a node stores and sends to other nodes.
//
// A program reads all formats up to its newest, and writes only the one that is in force. That lets the nodes of a
// cluster be upgraded from the last release one at a time, and go back. The entry log::RaiseFormat puts a newer format
// in force once every member can read it. The format never goes down, so an outdated value is always safe to write by.
#pragma once

#include "base/result.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir {

enum class Format : std::uint32_t {
    v2 = 2,    // everything that version 0.1 reads
    v3 = 3,    // version 0.2
    v4 = 4,    // version 0.3
    v5 = 5,    // version 0.4
    v6 = 6,    // version 0.5
    v7 = 7,    // version 0.6
    v8 = 8,    // version 0.7
    v9 = 9,    // version 0.8
    v10 = 10,  // version 0.9
    v11 = 11,
};
constexpr Format format_oldest = Format::v2;  // in force until the first entry log::RaiseFormat
constexpr Format format_newest = Format::v11;
// The last release's. A node opens every older format, but raises it to this one before it serves clients.
constexpr Format format_served_min = Format::v10;
constexpr std::string_view version_served_min = "0.9";  // that release, which is also the oldest peer

inline std::string format_text(Format format) {
    return concat("format ", static_cast<std::uint32_t>(format));
}

// The version number of a checkpoint or a copy. Both had the number 1 until format 3.
constexpr std::uint32_t file_version_of(Format format) {
    return format == Format::v2 ? 1 : static_cast<std::uint32_t>(format);
}
// nullopt: this program cannot read it.
constexpr std::optional<Format> format_of_file_version(std::uint32_t version) {
    if (version == 1) return Format::v2;
    if (static_cast<Format>(version) < Format::v3 || static_cast<Format>(version) > format_newest) return std::nullopt;
    return static_cast<Format>(version);
}

// For a feature that older programs could not read. `feature` is the subject of a sentence: "a dashboard".
// Errors: recovering, because the same request succeeds once the format is raised.
inline Status require_format(Format in_force, Format needed, std::string_view feature) {
    if (in_force >= needed) return {};
    return make_error(Errc::recovering, feature, " needs data ", format_text(needed), ", and ", format_text(in_force),
                      " is still in force; nothing was changed. Upgrade all nodes and switch "
                      "storage.hold_format off, then send it again. A node that is gone for good needs "
                      "`weir node replace`; `weir status` says what the format waits for");
}

}  // namespace weir

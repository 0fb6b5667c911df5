// Builds and parses the names of sinks' files, and finds missing files in a listing of such names. Pure functions.
//
//   [POSITION-]STREAM-LOG-EPOCH-FROM-UNTIL[-TOKEN].EXTENSION
//
// FROM and UNTIL are sums of the offsets of all partitions. Since version 0.8, a lossless sink adds a random TOKEN. The
// token begins with 's' in the first range of an epoch, and with 't' in later ranges. The FROM of a later range is the
// UNTIL of the last range that got a file, so a range of deleted events leaves no gap.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

struct RangeName {
    std::string origin;  // STREAM-LOG
    std::string epoch;
    std::int64_t from = 0, until = 0;
    std::string token = {};

    static std::optional<RangeName> of_path(std::string_view path);
    static std::string new_token(bool is_first, std::uint64_t random);
    std::string id() const;  // without the position and the extension
    std::string_view stream() const { return std::string_view(origin).substr(0, origin.find('-')); }
    bool follows_a_file() const;  // its token says that its epoch has written an earlier one
    bool overlaps(const RangeName& other) const { return from < other.until && other.from < until; }
    bool operator==(const RangeName&) const = default;
};

struct RangeFile {
    std::string path;
    RangeName range;
};

struct RangeGap {
    enum class Kind : std::uint8_t {
        lost,            // a file had these offsets
        maybe_deleted,   // between names without tokens, where a range of deleted events also left a gap
        between_epochs,  // before the first file of an epoch, so the offsets may have been skipped on purpose
    };
    Kind kind = Kind::lost;
    std::int64_t from = 0, until = 0;
    std::string next_path;  // of the file that begins at `until`

    std::string offsets_text() const;  // "offsets 100 to 199"
};

// Returns the gaps between the files of one target, in order. Offsets before the oldest file are not a gap. Each file
// must follow a file of its own epoch, because after a restore another epoch can have different events at the same
// offsets. A gap does not count if another epoch has written its offsets again from the same log.
std::vector<RangeGap> find_gaps(std::vector<RangeFile> files);

}  // namespace weir::adapters

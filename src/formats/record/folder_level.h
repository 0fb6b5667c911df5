// One item of a file sink's PARTITION BY, which says what its folders stand for.
#pragma once

#include "base/enum_names.h"

#include <array>
#include <cstdint>
#include <string>

namespace weir::record {

// `day` and `hour` are those of the event time, in UTC. The folder of an hour is inside that of its day.
enum class FolderKind : std::uint8_t { day, hour, column };
constexpr auto enum_names(FolderKind /*unused*/) {
    return std::array{"day", "hour", "column"};
}

struct FolderLevel {
    FolderKind kind = FolderKind::day;
    std::string column = {};  // "" for a time
};

}  // namespace weir::record

// The logs that a shard has had. A restore and `weir node force-reconfigure` continue a log that may have been longer
// elsewhere, so the same index can mean two entries. Each begins a log with a new random number; the first log is 0.
#pragma once

#include "base/ids.h"

#include <cstdint>
#include <optional>
#include <vector>

namespace weir {

struct LogStart {
    std::uint32_t number = 0;
    LogIndex after;  // the last entry that it has in common with the log before
    bool operator==(const LogStart&) const = default;
};
using Logs = std::vector<LogStart>;  // oldest first, without log 0

inline std::uint32_t current_log(const Logs& logs) {
    return logs.empty() ? 0 : logs.back().number;
}

// The last entry that the current log has in common with log `number`. nullopt: that is no earlier log of this shard.
inline std::optional<LogIndex> end_of_log(const Logs& logs, std::uint32_t number) {
    std::uint32_t before = 0;
    for (const LogStart& start : logs) {
        if (before == number) return start.after;
        before = start.number;
    }
    return std::nullopt;
}

}  // namespace weir

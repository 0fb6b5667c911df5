// How far the leader's uploads to the archive are. It is for status pages, and tells the other nodes which log to keep.
#pragma once

#include <array>
#include <cstdint>
#include <string>

namespace weir::shard {

struct ArchiveState {
    enum class Phase : std::uint8_t { off, starting, running, retrying, held };
    Phase phase = Phase::off;
    std::uint64_t uploaded = 0;  // the archive needs no entry up to this index any more
    std::int64_t lag_ms = 0;     // the age of the oldest committed entry that it lacks
    std::string error = {};

    const char* phase_name() const {
        constexpr std::array names{"off", "starting", "running", "retrying", "held"};
        return phase <= Phase::held ? names[static_cast<std::size_t>(phase)] : "unknown";
    }
    bool operator==(const ArchiveState&) const = default;
};

}  // namespace weir::shard

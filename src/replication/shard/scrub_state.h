// What the scrub (scrubber.h) of a node has found, and how far deletions are in its files. For status pages and the
// other nodes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::shard {

constexpr std::string_view damage_problem = "it has damaged files";

enum class ScrubAsk : std::uint8_t {
    by_operator,
    by_peer,
    to_give_up,  // by an operator, and events that cannot be read are given up afterwards
};

struct ScrubState {
    bool is_running = false;
    std::int64_t finished_at_ms = 0;  // 0: never
    std::uint32_t damaged_files = 0;  // that are not healed
    std::uint32_t healed_files = 0;   // since the start
    std::string damage = {};          // of the first damaged file, with what to do
    std::int64_t asked_at_ms = 0;     // `weir node scrub` on this node; the others follow
    std::uint64_t erased = 0;         // its files have no bytes of the deletions up to this index
    std::string erasing = {};         // what it has to do next for later ones

    bool operator==(const ScrubState&) const = default;
};

// See base/message.h.
void scrub_fields(auto& wire, auto& scrub) {
    wire(scrub.is_running, scrub.finished_at_ms, scrub.damaged_files, scrub.healed_files, scrub.damage);
    wire(scrub.asked_at_ms, scrub.erased, scrub.erasing);
}

}  // namespace weir::shard

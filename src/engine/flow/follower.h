// The state of a flow that follows the rows of tables or views. Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "store/value.h"
#include "stream/state_drafts.h"
#include "stream/timeline.h"

#include <string_view>
#include <vector>

namespace weir::apply {

// Errors of all functions: too_large (the flow must stop), corrupt, io, and those of where its rows go.
class Follower {
  public:
    virtual ~Follower() = default;
    // The source has this row under its `_k` now, or none. It may have been said before.
    virtual Status put(ObjectId source, std::string_view key, const std::vector<store::Value>* row) = 0;
    // KEEP has removed the source's rows below this `_k`.
    virtual Status remove_before(ObjectId source, std::string_view key) = 0;
    // Nothing waits in memory afterwards, so a checkpoint may come.
    virtual Status drain() { return {}; }
};

// One entry may change any number of rows. What cannot be written stays in memory. Errors: corrupt.
inline Status spill_if_large(stream::Timeline& timeline, stream::StateDrafts& drafts) {
    constexpr std::uint64_t dirty_bytes_max = 16 * limits::mib;
    Status spilled = timeline.dirty_bytes() > dirty_bytes_max ? timeline.spill(drafts) : Status();
    return !spilled && spilled.error().code == Errc::corrupt ? spilled : Status();
}

}  // namespace weir::apply

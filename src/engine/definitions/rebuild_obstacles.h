// Why DELETE ... REBUILD cannot correct a flow. Apply finds most of these, and the statement tells them to its sender.
#pragma once

#include "base/ids.h"
#include "base/message.h"
#include "base/reason.h"
#include "base/result.h"

#include <string>
#include <vector>

namespace weir::apply {

struct RebuildObstacle {
    ObjectId flow;
    std::string why;  // a clause that can follow "because". It names only the flow and what that reads
};

inline Error rebuild_refusal(const std::vector<RebuildObstacle>& obstacles) {
    std::string bytes;
    MessageWriter out(bytes);
    out.list(obstacles, [&out](const RebuildObstacle& one) { out(one.flow, one.why); });
    return with_reason(Reason::cannot_rebuild, {Errc::conflict, "a flow cannot be computed again"}, bytes);
}

// Returns none for any other error.
inline std::vector<RebuildObstacle> obstacles_in(const Error& refusal) {
    std::vector<RebuildObstacle> obstacles;
    MessageReader in(refusal.subject);
    if (refusal.reason == Reason::cannot_rebuild)
        in.list(obstacles, [&in](RebuildObstacle& one) { in(one.flow, one.why); });
    return obstacles;
}

}  // namespace weir::apply

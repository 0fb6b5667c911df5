// Which flows take the apply thread's time on this node (apply/flow_costs.h), and what to tell people about it.
// These run inside of the reader's snapshot. Errors: corrupt, io.
#pragma once

#include "base/result.h"
#include "store/reader.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::query {

struct FlowShare {
    std::string name;
    bool is_view = false;
    double share = 0;  // 0 to 1

    std::string advice() const;  // names the flow and suggests a remedy; has no final period
};

// Up to 20 flows, the heaviest first. `now_ms` is this node's wall clock.
Result<std::vector<FlowShare>> read_flow_shares(store::Reader& reader, std::int64_t now_ms);
// Returns the heaviest flow, if it is heavy enough to explain a backlog.
Result<std::optional<FlowShare>> read_heavy_flow(store::Reader& reader, std::int64_t now_ms);

}  // namespace weir::query

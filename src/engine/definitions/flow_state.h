// Whether a view, a derived stream or a table keeps up with its inputs. The checkpoint, `_objects.state` and sys.views
// have it as text: "live", "building" or "stopped: REASON".
#pragma once

#include "base/result.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace weir::apply {

struct FlowState {
    enum class Phase : std::uint8_t { live, building, stopped };
    Phase phase = Phase::live;
    std::string reason = {};  // why it has stopped
    // Only the checkpoint has these, from format 6 on.
    std::int64_t stopped_ms = 0;  // the append time at which it stopped; 0: unknown
    bool has_no_rows = false;     // a view that stopped before its first build had ended
    // If it has stopped for the disk, each node of a cluster has got to another point. Only this one shows its rows.
    std::string shown_by = {};

    static FlowState live() { return {Phase::live}; }
    static FlowState building() { return {Phase::building}; }
    static FlowState stopped(std::string why) { return {Phase::stopped, std::move(why)}; }

    bool is_live() const { return phase == Phase::live; }
    bool is_building() const { return phase == Phase::building; }
    bool is_stopped() const { return phase == Phase::stopped; }

    std::string text() const;
    static Result<FlowState> parse(std::string_view text);  // errors: corrupt
    bool operator==(const FlowState&) const = default;
};

}  // namespace weir::apply

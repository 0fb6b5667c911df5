// The built-in alerts: what can be wrong with a server. sys.conditions (conditions.h) shows their findings to `weir
// status` and the page, and weir_condition to Prometheus. Each finding names its object and the next step. No I/O.
#pragma once

#include "alert/detail/health.h"
#include "alert/detail/model.h"

#include <cstdint>
#include <span>
#include <string_view>

namespace weir::alert {

// A built-in alert fires when it has had a finding for so many checks.
inline constexpr std::int64_t pending_checks = 3;

inline constexpr const char* elections_alert = "sys.elections";
inline constexpr const char* undelivered_alert = "sys.alerts_undelivered";
inline constexpr const char* view_stopped_alert = "sys.view_stopped";
inline constexpr const char* view_lag_alert = "sys.view_lag";
inline constexpr const char* incomplete_alert = "sys.incomplete";
inline constexpr const char* source_lag_alert = "sys.source_lag";
inline constexpr const char* connector_failing_alert = "sys.connector_failing";

// What the objects of an alert are.
enum class Subject : std::uint8_t {
    own_node,  // each node checks it for itself, and sends its messages even if nothing can be written to the log
    server,    // other nodes, sinks and sources, which limited keys do not see
    relation,  // streams, views, and what belongs to one
};

// When sys.conditions shows a condition. Unless it is `lasting`, its check may only use what current_health() sets.
enum class Onset : std::uint8_t {
    lasting,  // when its alert fires
    at_once,  // on any node, as soon as it is true; its alert still waits
    urgent,   // like at_once, but its alert does not wait. Its check may only use the nodes' disk health
};

// The screen of the page that helps with a finding.
enum class Screen : std::uint8_t {
    alert,
    cluster,
    storage,
    keys,
    telemetry,
    stream,
    relation,  // that of a flow, or else that of a stream
    dead_letters,
    late_rows,
    windows,
    connector,
    group,
};

struct BuiltIn {
    const char* name;
    const char* about;
    Subject subject;
    Screen screen;
    Findings (*check)(const Health& health, const State& state);  // null: it is only a condition, and never an alert
    Onset onset = Onset::lasting;
};

std::span<const BuiltIn> built_in_alerts();
const BuiltIn* find_built_in(std::string_view name);  // null: there is none

}  // namespace weir::alert

// The states of sinks and sources. Their catalog objects (kinds/revised.cc) and the `sys` tables have the names, so a
// name must never change. They are in this room so that readers of the catalog need not depend on the connectors.
#pragma once

#include "base/enum_names.h"

#include <array>
#include <cstdint>

namespace weir::apply {

// Of a sink or source. Only running, retrying and stopped are stored; the others follow from its definition, its
// tables and the shard's hold.
enum class ConnectorState : std::uint8_t { running, copying, retrying, paused, stopped, held };
constexpr auto enum_names(ConnectorState /*unused*/) {
    return std::array{"running", "copying", "retrying", "paused", "stopped", "held"};
}
constexpr bool is_failing(ConnectorState state) {
    return state == ConnectorState::retrying || state == ConnectorState::stopped;
}

// Of one table of a PostgreSQL source. It is retired if PostgreSQL has dropped it, and nothing read its mirror.
enum class MirrorState : std::uint8_t { copying, running, stopped, skipped, retired };
constexpr auto enum_names(MirrorState /*unused*/) {
    return std::array{"copying", "running", "stopped", "skipped", "retired"};
}

// Of the last ALTER ... VERIFY. It is waiting until a run has begun it. A sink's is `unchecked` if it has found no
// difference, but could not compare all rows. That state is only shown, and stored as `equal`.
enum class VerificationState : std::uint8_t { waiting, running, equal, different, failed, unchecked };
constexpr auto enum_names(VerificationState /*unused*/) {
    return std::array{"waiting", "running", "equal", "different", "failed", "unchecked"};
}

}  // namespace weir::apply

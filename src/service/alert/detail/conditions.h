// The rows of sys.conditions: the one list of what is not well, which the page and `weir status` show. It has the
// findings of alerts, and what no alert reports because somebody may want it so, or because it passes by itself. No
// I/O.
#pragma once

#include "alert/detail/built_in.h"
#include "alert/detail/health.h"
#include "alert/detail/model.h"
#include "catalog/health.h"
#include "definitions/definitions.h"
#include "sql/stream_scope.h"

#include <string>
#include <vector>

namespace weir::alert {

struct Condition {
    std::string name;
    Finding finding;
    const BuiltIn* built_in = nullptr;  // null: a user's alert
    bool is_silenced = false;
};

// Returns the paused connectors, and the relations that are not current for a reason of their own. It leaves out a
// relation that one of `alerted` explains, even a silenced one. `visible` has the relations of `scope`.
std::vector<Condition> conditions_without_alerts(const std::vector<Condition>& alerted, const Health& health,
                                                 const catalog::HealthReport& report, const apply::Definitions& visible,
                                                 const sql::StreamScope& scope);

// Where a condition belongs in the page.
struct Place {
    std::string link;               // a path below the page's address
    const char* subject_kind = "";  // "relation", "connector", "group" or "alert"; "": the server as a whole
    std::string subject = {};
};
Place place_of(const Condition& condition, const apply::Definitions& present);

}  // namespace weir::alert

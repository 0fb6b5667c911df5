// Which requests of the pool go into sys.audit. Statements are audited where they run (statement/execute.h).
#pragma once

#include "http/detail/call.h"

namespace weir::http {

// Before the answer is sent. After a change, it waits briefly until the row is stored.
void audit_call(const RouteContext& context, const Call& call, const Parameters& parameters, const Answer& answer);

}  // namespace weir::http

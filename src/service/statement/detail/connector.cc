// Statements about sinks and sources. Connections belong to the whole server, so a limited key cannot use them.
#include "statement/detail/run.h"

namespace weir::statement {

Outcome perform(const Run& run, const sql::ChangeConnector& change) {
    const Status allowed = run.context.auth.check_unlimited(run.caller, "a sink or source");
    if (!allowed) return {allowed.error(), Cause::access};
    if (!run.context.change_connector) return {Error{Errc::unsupported, "this server runs no sinks or sources"}};
    if (const Status ready = check_ready(run.context); !ready) return {ready.error()};
    return changed(run, run.context.change_connector(change));
}

}  // namespace weir::statement

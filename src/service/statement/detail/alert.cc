// Statements about alerts. alert/ applies the key's scope.
#include "statement/detail/run.h"

namespace weir::statement {

Outcome perform(const Run& run, const sql::ChangeAlert& change) {
    if (!run.context.change_alert) return {Error{Errc::unsupported, "this server runs no alerts"}};
    if (const Status ready = check_ready(run.context); !ready) return {ready.error()};
    const Result<catalog::Changed> result = run.context.change_alert(change, run.caller);
    if (!result && result.error().code == Errc::forbidden) return {result.error(), Cause::access};
    return changed(run, result);
}

}  // namespace weir::statement

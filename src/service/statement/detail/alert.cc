// Statements about alerts. alert/ applies the key's scope.
#include "sql/rewrite.h"
#include "statement/detail/run.h"

namespace weir::statement {

Outcome perform(const Run& run, const sql::ChangeAlert& change) {
    if (!run.context.change_alert) return {Error{Errc::unsupported, "this server runs no alerts"}};
    if (const Status ready = check_ready(run.context); !ready) return {ready.error()};
    const Result<catalog::Changed> result = run.context.change_alert(change, run.caller);
    if (!result && result.error().code == Errc::forbidden) return {result.error(), Cause::access};
    Outcome outcome = changed(run, result);
    if (!outcome.summary || change.verb != sql::ChangeAlert::Verb::create) return outcome;
    // Nobody reads the warnings of its checks, so its author gets those that the text alone gives.
    if (const auto query = sql::rewrite_query(change.query, [](std::string_view) { return nullptr; }))
        outcome.summary.value().warnings = query.value().warnings;
    return outcome;
}

}  // namespace weir::statement

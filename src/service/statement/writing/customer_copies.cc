#include "statement/writing/customer_copies.h"

#include "base/reason.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "definitions/customer_rows.h"

#include <string>

namespace weir::statement {

CustomerCopyGuard::CustomerCopyGuard(const Run& run, const record::Stream& target) : run_(run), target_(target) {
    if (run.caller.streams.is_for_no_customer()) return;
    const auto present = run.context.catalog.snapshot();
    if (!cluster::is_sharded(run.context.shards) && !apply::has_any_customer_rows(*present->objects)) return;
    if (apply::has_customer_rows(*present, target.name, apply::Shown::rows)) return;
    narrowed_ = run.caller;
    narrowed_->streams = run.caller.streams.for_no_customer();
}

Run CustomerCopyGuard::run() const {
    const auth::Caller& caller = narrowed_ ? *narrowed_ : run_.caller;
    return {run_.context, caller, run_.request, run_.sink, run_.shows, run_.table, run_.returning};
}

Error CustomerCopyGuard::explained(Error error) const {
    if (!narrowed_ || error.reason != Reason::needs_customer) return error;
    const std::string alter =
        concat(target_.is_table() ? "ALTER TABLE " : "ALTER STREAM ", sql::quoted_if_needed(target_.name));
    return make_error(Errc::conflict, error.subject, " has customers' rows, and ", target_.name,
                      " has no PER CUSTOMER, so every reader could read what this statement copies. First run ", alter,
                      " SET PER CUSTOMER (column). If everybody may see those values, copy them from a view that says "
                      "so: CREATE MATERIALIZED VIEW name FOR ALL CUSTOMERS ALLOW MIXING AS SELECT ...");
}

}  // namespace weir::statement

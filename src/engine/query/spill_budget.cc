#include "query/spill_budget.h"

#include "binder/tokens.h"

namespace weir::query {

Result<std::uint64_t> SpillGrant::grow(os::Child& worker) {
    if (const Status reserved = reserve(worker, budget_->bytes += spill_step_bytes); !reserved) {
        budget_->bytes -= spill_step_bytes;
        ++budget_->refusals;
        return make_error(Errc::too_large, "the query needs more temporary disk space for a sort or a join, but ",
                          reserved.error().detail, "; read fewer events or columns");
    }
    budget_->bytes_total += spill_step_bytes;
    return bytes_ += spill_step_bytes;
}

Status SpillGrant::reserve(os::Child& worker, std::uint64_t all_bytes) const {
    const auto shown = [](std::uint64_t bytes) { return sql::format_size(static_cast<std::int64_t>(bytes)); };
    if (all_bytes > budget_->bytes_max) {
        const std::uint64_t of_others = all_bytes - bytes_ - spill_step_bytes;
        return make_error(Errc::too_large, "limits.query_spill allows ", shown(budget_->bytes_max),
                          of_others > 0 ? ", and other queries use " + shown(of_others) : "");
    }
    if (TRY(file_.free_bytes()) < budget_->free_bytes_min + spill_step_bytes)
        return make_error(Errc::too_large, "the last ", shown(budget_->free_bytes_min),
                          " of the disk is kept for ingest");
    TRY(file_.reserve(bytes_, spill_step_bytes));
    return worker.limit_file_size(bytes_ + spill_step_bytes);
}

Status SpillGrant::clear(os::Child& worker) {
    if (bytes_ == 0) return {};
    TRY(worker.limit_file_size(0));
    TRY(file_.clear());
    budget_->bytes -= std::exchange(bytes_, 0);
    return {};
}

}  // namespace weir::query

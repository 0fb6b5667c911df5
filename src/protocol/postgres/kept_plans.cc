#include "postgres/kept_plans.h"

#include <utility>

namespace weir::postgres {

// If two threads set `known_` in the wrong order, plans are only made again.
std::shared_ptr<const void> SharedPlanning::catalog() {
    const std::shared_ptr<const Known> known = known_.get();
    Known now{context_.catalog.snapshot(), known->token};
    if (now.snapshot == known->snapshot) return now.token;
    if (known->snapshot == nullptr || !statement::is_same_for_plans(*now.snapshot, *known->snapshot))
        now.token = std::make_shared<const char>();
    known_.set(std::make_shared<const Known>(now));
    return now.token;
}

std::unique_ptr<SharedPlanning::Slot, SharedPlanning::GiveBack> SharedPlanning::borrow_tools() {
    for (Slot& slot : slots_) {
        if (slot.is_taken.exchange(true, std::memory_order_acquire)) continue;
        if (slot.tools.look_ups == nullptr)
            slot.tools = {query::LookUps::make(context_.catalog.home().data_dir(), disk_, context_.clock),
                          context_.keep_decoder()};
        return std::unique_ptr<Slot, GiveBack>(&slot);
    }
    return nullptr;
}

}  // namespace weir::postgres

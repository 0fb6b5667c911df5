#include "statement/write_turns.h"

#include "base/check.h"

#include <algorithm>

namespace weir::statement {

bool WriteTurns::may_begin(const Write& write) const {
    if (write.is_serial && std::ranges::any_of(running_, &Write::is_serial)) return false;
    const auto own = static_cast<std::size_t>(std::ranges::count(running_, write.target, &Write::target));
    if (own == 0) return running_.size() < threads;
    if (own >= target_threads_max || running_.size() >= threads / 2) return false;
    const auto kept = static_cast<std::size_t>(std::ranges::count(running_, true, &Write::keeps_worker));
    return !write.keeps_worker || kept < kept_workers_max || std::ranges::count(running_, write) == 0;
}

void WriteTurns::begin(const Write& write) {
    CHECK(running_.size() < threads);
    running_.push_back(write);
}

void WriteTurns::end(const Write& write) {
    const auto found = std::ranges::find(running_, write);
    CHECK(found != running_.end());
    running_.erase(found);
}

}  // namespace weir::statement

// Each flow's row in _limits, from which sys.views and the alert sys.view_limit know how near it is to a limit.
#include "stream/limit_use.h"

#include "apply/detail/state.h"
#include "base/text.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

namespace weir::apply {
namespace {

constexpr double limit_share_steps = 100'000;  // a smaller change is not written, so most row commits skip _limits

}  // namespace

// Recurses along a chain of flows, whose length is limited.
bool Applier::View::is_bounded_by_time() const {
    const auto is_finite = [](std::int64_t keep_ms) { return keep_ms >= 0 && keep_ms != record::retain_forever_ms; };
    if (changes != nullptr) return followed.at(0)->is_bounded_by_time();
    if (!rows) return op && is_finite(plan.aggregation.keep_ms);
    if (rows->rollup() != nullptr) return is_finite(rows->rollup()->keep_ms);
    return rows->reads_clock() || std::ranges::any_of(followed, &View::is_bounded_by_time);
}

Status Applier::View::write_limit_use(store::Database& database, std::uint64_t keys_max) {
    std::optional<stream::LimitUse> nearest;
    const auto add = [&nearest](const stream::LimitUse& use) {
        nearest = stream::nearest_limit({nearest.value_or(use), use});
    };
    if (stateful() != nullptr) add(stateful()->limit_use());
    if (table) add(table->limit_use(keys_max));
    if (changes != nullptr) add({changes->state().bytes(), limits::view_state_bytes_max, nullptr, true});
    if (rows && !traits().is_recomputed) add(TRY(rows->limit_use()));
    if (!nearest) return {};
    const double share = std::round(nearest->share() * limit_share_steps) / limit_share_steps;
    if (written_limit == std::pair(share, nearest->unit)) return {};
    written_limit.emplace(share, nearest->unit);
    const std::string limit = nearest->unit == nullptr
                                  ? people_bytes(static_cast<double>(nearest->limit)) + " of state"
                                  : concat(people_count(static_cast<std::int64_t>(nearest->limit)), ' ', nearest->unit);
    return database.run("INSERT OR REPLACE INTO _limits VALUES (?1, ?2, ?3, ?4, ?5)", id.packed(), share, limit,
                        nearest->stops ? 1 : 0, !nearest->stops || is_bounded_by_time() ? 1 : 0);
}

}  // namespace weir::apply

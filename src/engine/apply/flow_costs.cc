#include "apply/flow_costs.h"

#include <algorithm>
#include <cmath>

namespace weir::apply {
namespace {

constexpr std::int64_t long_stretch_us = 1'000;
// CPU time spent outside of flows since the last reading may be charged to the next long stretch. Recent readings keep
// that error small.
constexpr std::int64_t cpu_reading_lasts_us = 50'000;
constexpr std::int64_t cost_news_us = 20'000, publish_costs_every_us = 250'000, shares_every_us = 1'000'000;
constexpr double cost_half_life_us = 1'000'000;
// A page is read, written to SQLite's log, and later copied from there.
constexpr double missed_page_ns = 20'000, scattered_kept = 0.8;
constexpr double shown_share_min = 0.005;
constexpr std::int64_t busy_slowdown_max = 8;  // elapsed time above this multiple of the CPU time is a stall

}  // namespace

void FlowCosts::switch_to(Account account) {
    if (!cpu_us_ || account == account_) return;
    const Account ended = std::exchange(account_, account);
    const std::int64_t now_us = clock_.monotonic_us();
    const std::int64_t elapsed_us = now_us - std::exchange(switched_us_, now_us);
    std::int64_t us = elapsed_us;
    if (!shares_since_us_) shares_since_us_ = now_us;
    if (ended.flow.is_null() ? now_us - cpu_read_at_us_ >= cpu_reading_lasts_us : us >= long_stretch_us) {
        const std::int64_t cpu_us = cpu_us_();
        us = std::clamp<std::int64_t>(cpu_us - std::exchange(explained_cpu_us_, cpu_us), 0, us);
        cpu_read_at_us_ = now_us;
    } else if (!ended.flow.is_null()) {
        explained_cpu_us_ += us;
    }
    if (ended.flow.is_null() || us == 0) return;
    // On a busy machine the thread also waits for a core, and that must not make a heavy flow look light.
    flows_us_[ended.flow] += std::min(elapsed_us, us * busy_slowdown_max);
    const auto cause = streams_.find(ended.cause);
    if (cause == streams_.end()) return;
    cause->second.fresh.us += static_cast<double>(us);
    unpublished_us_ += us;
}

void FlowCosts::note_events(ObjectId stream, LogIndex entry, std::uint64_t count) {
    if (!cpu_us_) return;
    StreamCost& cost = streams_[stream];
    cost.fresh.events += static_cast<double>(count);
    if (std::exchange(cost.last_entry, entry) != entry) cost.fresh.entries++;
    if (cost.measured_events >= log::EventCost::sure_events) return;
    cost.measured_events = std::min(cost.measured_events + count, log::EventCost::sure_events);
    publish_next_time();
}

void FlowCosts::note_cache_misses(ObjectId stream, std::uint64_t pages) {
    if (const auto cost = streams_.find(stream); cost != streams_.end())
        cost->second.fresh.missed_pages += static_cast<double>(pages);
}

void FlowCosts::measure_again(ObjectId stream) {
    if (!cpu_us_) return;
    (streams_[stream] = {}).measured_events = 0;
    publish_next_time();
}

void FlowCosts::forget(ObjectId stream) {
    if (streams_.erase(stream) > 0) publish_next_time();
}

bool FlowCosts::has_news() const {
    return unpublished_us_ >= cost_news_us;
}

void FlowCosts::publish() {
    if (!cpu_us_) return;
    const std::int64_t now_us = clock_.monotonic_us();
    if (!has_news() && now_us - published_at_us_ < publish_costs_every_us) return;
    published_at_us_ = now_us;
    unpublished_us_ = 0;
    auto costs = std::make_shared<log::EventCosts>();
    // A stream's cost decays only when new events are measured. So the cost is still known when a nightly job begins.
    for (auto& [stream, cost] : streams_) {
        // Work without events, such as that of a tick, is not charged to the stream's events.
        if (const Sums fresh = std::exchange(cost.fresh, {}); fresh.events > 0) {
            const std::int64_t age_us = now_us - std::exchange(cost.faded_at_us, now_us);
            const double kept = std::exp2(-static_cast<double>(age_us) / cost_half_life_us);
            cost.faded = {kept * cost.faded.us + fresh.us, kept * cost.faded.events + fresh.events,
                          kept * cost.faded.entries + fresh.entries};
            // One small commit, as at a checkpoint, says little about the next.
            cost.scattered_ns = std::max(cost.scattered_ns * scattered_kept, fresh.missed_pages * missed_page_ns);
        }
        const double ns = 1000 * cost.faded.us;
        (*costs)[stream] = {ns / std::max(cost.faded.events, 1.0), ns / std::max(cost.faded.entries, 1.0),
                            cost.measured_events, cost.scattered_ns};
    }
    published_.set(std::move(costs));
}

std::optional<FlowCosts::Shares> FlowCosts::take_shares() {
    if (!shares_since_us_) return std::nullopt;
    const std::int64_t now_us = clock_.monotonic_us(), elapsed_us = now_us - *shares_since_us_;
    if (elapsed_us < shares_every_us) return std::nullopt;
    shares_since_us_ = now_us;
    Shares by_flow;
    for (const auto& [flow, us] : std::exchange(flows_us_, {}))
        if (const double share = static_cast<double>(us) / static_cast<double>(elapsed_us); share >= shown_share_min)
            by_flow[flow] = std::min(std::round(share * 1000) / 1000, 1.0);
    if (!std::exchange(had_shares_, !by_flow.empty()) && by_flow.empty()) return std::nullopt;
    return by_flow;
}

}  // namespace weir::apply

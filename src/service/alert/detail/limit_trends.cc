#include "alert/detail/limit_trends.h"

#include "base/text.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <limits>

namespace weir::alert {
namespace {

constexpr std::int64_t sample_every_ms = 3'600'000, trend_day_ms = 24 * sample_every_ms,
                       trend_week_ms = 7 * trend_day_ms;
// Once a flow is found, the second numbers apply, so that the alert does not flap.
constexpr double limit_share_max = 0.8, known_limit_share_max = 0.75;
constexpr double days_left_min = 7, known_days_left_min = 14;

std::string limit_text(const FlowLimit& flow, const std::optional<double>& days) {
    const std::string forecast =
        days ? concat(", and at this pace reaches it within ",
                      people_count_of(std::max<std::int64_t>(std::llround(std::ceil(*days)), 1), "day"))
             : "";
    return concat(flow.name, " uses ", static_cast<int>(flow.share * 100), " % of its limit of ", flow.limit, forecast,
                  flow.stops ? ". It stops at the limit, and so do the flows that read it. Delete rows that you do not "
                               "need, or replace it with a definition that keeps fewer."
                             : ". At the limit it stops waiting for its oldest events and windows, so more events are "
                               "late. Use a shorter window or LATENESS, or fewer keys.");
}

}  // namespace

Result<std::vector<FlowLimit>> read_flow_limits(store::Reader& reader, const catalog::CatalogSnapshot& present,
                                                const std::set<std::string>& copying) {
    std::set<ObjectId> filling;  // by a build or a copy, also through the flows that they read
    const auto is_filling = [&filling](ObjectId id) { return filling.contains(id); };
    std::map<std::int64_t, catalog::ViewPtr> running;
    for (const catalog::ViewPtr& flow : present.flows_in_order()) {
        if (flow->state.is_building() || copying.contains(flow->name) || std::ranges::any_of(flow->sources, is_filling))
            filling.insert(flow->id);
        if (!flow->state.is_stopped()) running[static_cast<std::int64_t>(flow->id.packed())] = flow;
    }
    std::vector<FlowLimit> flows;
    TRY(reader.query_internal(
        "SELECT l.view, l.share, l.name, l.stops, l.is_bounded, o.created_at FROM _limits l JOIN _objects o ON o.id = "
        "l.view",
        [&](const std::vector<store::Value>& row) {
            const auto at = running.find(row[0].integer);
            if (at == running.end()) return;
            flows.push_back({at->first, at->second->name, row[1].real, std::string(row[2].text), row[3].integer != 0,
                             row[4].integer == 0 && !is_filling(at->second->id), row[5].integer});
        }));
    return flows;
}

void LimitTrends::add(std::int64_t now_ms, std::vector<FlowLimit> flows) {
    now_ms_ = now_ms;
    std::map<std::int64_t, Trend> next;
    for (FlowLimit& flow : flows) {
        Trend& trend = next[flow.id];
        auto& samples = trend.samples;
        if (flow.has_trend) {
            samples = std::move(trends_[flow.id].samples);
            while (!samples.empty() && samples.back().first > now_ms)  // the clock has gone back
                samples.pop_back();
            if (samples.empty() || now_ms - samples.back().first >= sample_every_ms)
                samples.emplace_back(now_ms, flow.share);
            while (samples.size() > 1 && now_ms - samples[1].first >= trend_week_ms)
                samples.pop_front();
        }
        trend.flow = std::move(flow);
    }
    trends_ = std::move(next);
}

// Interpolates. `at_ms` is not before the first sample.
double LimitTrends::share_at(const Trend& trend, std::int64_t at_ms) const {
    const auto after = std::ranges::upper_bound(trend.samples, at_ms, {}, &std::pair<std::int64_t, double>::first);
    const auto [from_ms, from] = *std::prev(after);
    const auto [to_ms, to] = after == trend.samples.end() ? std::pair(now_ms_, trend.flow.share) : *after;
    if (at_ms == to_ms) return to;
    return from + (to - from) * static_cast<double>(at_ms - from_ms) / static_cast<double>(to_ms - from_ms);
}

// One large upload is no trend, so a forecast needs growth in both halves of its span. The span of two days finds
// growth that pauses at night. A flow that is known needs only the growth of a whole span, which outlasts a weekend.
// Nothing: it has less than a day of samples.
std::optional<double> LimitTrends::days_left(const Trend& trend, bool is_known) const {
    if (trend.samples.empty() || now_ms_ - trend.samples.front().first < trend_day_ms) return std::nullopt;
    double fastest = 0;  // share a day
    for (const std::int64_t wanted_ms : {trend_day_ms, is_known ? trend_week_ms : 2 * trend_day_ms}) {
        const std::int64_t span_ms = std::min(wanted_ms, now_ms_ - trend.samples.front().first);
        const double first = share_at(trend, now_ms_ - span_ms), middle = share_at(trend, now_ms_ - span_ms / 2);
        const double last = trend.flow.share;
        const double growth = is_known ? last - first : 2 * std::min(middle - first, last - middle);
        fastest = std::max(fastest, growth * static_cast<double>(trend_day_ms) / static_cast<double>(span_ms));
    }
    return fastest > 0 ? (1 - trend.flow.share) / fastest : std::numeric_limits<double>::infinity();
}

std::vector<Finding> LimitTrends::findings(const State& state) const {
    std::vector<Finding> found;
    for (const auto& [id, trend] : trends_) {
        const FlowLimit& flow = trend.flow;
        const auto at = state.instances.find(flow.name);
        const bool is_known = at != state.instances.end() && flow.created_ms <= at->second.since_ms;
        std::optional<double> days = days_left(trend, is_known);
        // The samples are forgotten at a restart, and the state is not.
        const bool goes_on = is_known && !days && !trend.samples.empty() && flow.share >= trend.samples.front().second;
        if (days && *days >= (is_known ? known_days_left_min : days_left_min)) days.reset();
        if (days || goes_on || flow.share >= (is_known ? known_limit_share_max : limit_share_max))
            found.push_back({flow.name, limit_text(flow, days), flow.name});
    }
    return found;
}

}  // namespace weir::alert

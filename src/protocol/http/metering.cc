// What the loop measures of a request with events: its key's rate limit and usage, and its trace.
#include "auth/meter.h"
#include "base/text.h"
#include "http/detail/loop.h"

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace weir::http {
namespace {

constexpr std::int64_t held_us_max = 30'000'000;

Problem rate_problem(const auth::Caller& caller, std::int64_t wait_us) {
    const auth::RateLimit limit = caller.meter->limit();
    std::string rates;
    if (limit.events_per_second > 0)
        rates = people_count_of(static_cast<std::int64_t>(limit.events_per_second), "event");
    if (limit.bytes_per_second > 0)
        rates += (rates.empty() ? "" : " and ") + people_bytes(static_cast<double>(limit.bytes_per_second));
    const auto wait_s = static_cast<int>((wait_us + 999'999) / 1'000'000);
    return {.status = 429,
            .code = "rate_limited",
            .detail = concat("this key (", caller.name, ") may send ", rates,
                             " per second; nothing was stored, send it again in ", wait_s, " s"),
            .retry_after_s = wait_s,
            .retryable = true};
}

}  // namespace

// A sender that drops its events after an error response is made to wait instead (is_held_back()).
bool Loop::is_over_limit(Connection& c) {
    const std::int64_t wait_us = c.caller.meter != nullptr ? c.caller.meter->wait_us(c.began_us) : 0;
    if (wait_us == 0) return false;
    c.caller.meter->count_throttled();
    if (c.foreign && retries_only_after_close(c.parser->head())) {
        c.is_held_back = true;
        return false;
    }
    Problem problem = rate_problem(c.caller, wait_us);
    // Prometheus, and Telegraf's output for Influx 1, drop their data after a 429.
    if (c.route->id == RouteId::influx || c.route->id == RouteId::prometheus) problem.status = 503;
    refuse(c, problem, Refusal::rate_limit);
    return true;
}

bool Loop::is_held_back(Connection& c) {
    if (!c.is_held_back) return false;
    const std::int64_t now_us = parts_.clock.monotonic_us();
    c.is_held_back = !draining_ && c.caller.meter->wait_us(now_us) > 0;
    if (c.is_held_back && now_us - c.mark_us > held_us_max) {
        metrics_.refused(Refusal::rate_limit);
        close(c);
    }
    return c.is_held_back;
}

void Loop::count_body(Connection& c, std::size_t bytes) {
    if (c.caller.meter != nullptr && !c.plan.dry_run) c.caller.meter->charge(0, bytes, c.mark_us);
    if (!c.trace) return;
    c.trace->received_us = parts_.clock.monotonic_us();
    c.trace->bytes = static_cast<std::int64_t>(bytes);
}

void Loop::count_receipt(Connection& c, const intake::Receipt& receipt) {
    const replica::IngestOutcome& outcome = receipt.outcome;
    const std::uint32_t events = outcome.accepted + outcome.duplicates + outcome.rejected;
    if (c.caller.meter != nullptr && !outcome.dry_run) c.caller.meter->charge(events, 0, parts_.clock.monotonic_us());
    if (c.open) open_ingest_.charge(*c.open, events);
    if (!c.trace) return;
    c.trace->stream = receipt.plan.stream;
    c.trace->events += events;
    if (c.trace->decoded_us == 0) c.trace->decoded_us = receipt.decoded_us;
    if (!outcome.status || outcome.dry_run) return;
    c.trace->shard = receipt.shard;
    c.trace->index = outcome.applied_index;
}

// The client decides if it sends a `traceparent`.
void Loop::begin_trace(Connection& c) {
    if (!options_.on_trace) return;
    std::optional<obs::TraceParent> parent = obs::parse_traceparent(c.parser->head().traceparent);
    const std::uint32_t one_in = options_.trace_one_in;
    if (parent ? !parent->is_sampled : one_in == 0 || ++requests_without_parent_ % one_in != 0) return;
    c.trace = std::make_unique<IngestTrace>();
    c.trace->parent = std::move(parent).value_or(obs::TraceParent());
    c.trace->route = c.route->pattern;
    c.trace->stream = c.plan.stream;
    c.trace->key = c.caller.name;
    c.trace->began_us = c.began_us;
}

void Loop::end_trace(Connection& c, int status) {
    if (!c.trace) return;
    const std::unique_ptr<IngestTrace> trace = std::move(c.trace);
    trace->status = status;
    trace->answered_us = parts_.clock.monotonic_us();
    options_.on_trace(std::move(*trace));
}

}  // namespace weir::http

#include "http/detail/server_metrics.h"

#include <algorithm>
#include <string>
#include <vector>

namespace weir::http {
namespace {

std::string route_name(RouteId id) {
    const auto route = std::ranges::find(routes, id, &Route::id);
    return std::string(route != routes.end() ? route->name : "none");
}

// In the order of Refusal.
constexpr std::array<const char*, refusals> refusal_names{
    "connections", "bad_request",   "header_time",  "body_time", "write_time", "idle_time",  "body_memory",
    "head_memory", "answer_memory", "pool_queue",   "too_large", "media_type", "method",     "route",
    "host",        "cross_origin",  "unauthorised", "forbidden", "tls",        "rate_limit", "http2"};

constexpr const char* requests_name = "weir_http_requests_total";
constexpr const char* requests_help = "HTTP requests completed, by route and status code.";

}  // namespace

ServerMetrics::ServerMetrics(obs::Metrics& metrics) : metrics_(metrics) {
    const std::vector<double> bounds{0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10};
    for (std::size_t r = 0; r < route_count; ++r) {
        seconds_[r] =
            metrics.histogram("weir_http_request_duration_seconds",
                              "Request latency, from receiving the headers to sending the end of the response.", bounds,
                              {{"route", route_name(static_cast<RouteId>(r))}});
    }
    for (std::size_t i = 0; i < refusals; ++i)
        refused_[i] =
            metrics.counter("weir_http_refused_total", "Requests and connections refused or closed, by reason.",
                            {{"reason", refusal_names[i]}});
    passed_ = metrics.counter("weir_http_passed_total", "Requests and subscriptions for another shard.");
    connections_ = metrics.gauge("weir_http_connections", "Open HTTP connections.");
    in_flight_ = metrics.gauge("weir_http_body_bytes_in_flight",
                               "Bytes of request bodies that are being received or processed.");
}

void ServerMetrics::certificate_expires(std::int64_t at_ms) {
    metrics_
        .gauge("weir_tls_certificate_expiry_timestamp_seconds", "When the server's certificate expires, in Unix time.")
        .set(static_cast<double>(at_ms) / 1000);
}

void ServerMetrics::answered(RouteId route, int status, double seconds) {
    const auto r = static_cast<std::size_t>(route);
    const auto s = static_cast<std::size_t>(std::clamp(status - 100, 0, static_cast<int>(status_count) - 1));
    auto& counter = answered_[r][s];
    if (!counter)
        counter = metrics_.counter(requests_name, requests_help,
                                   {{"route", route_name(route)}, {"code", std::to_string(status)}});
    counter->add();
    seconds_[r].observe(seconds);
}

}  // namespace weir::http

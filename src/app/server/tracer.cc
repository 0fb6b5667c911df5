#include "server/tracer.h"

#include "base/text.h"
#include "base/wire.h"
#include "connection/connection.h"
#include "connection/http_client.h"
#include "connection/oauth.h"
#include "obs/log.h"
#include "os/clock.h"
#include "os/thread.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <utility>

namespace weir::server {
namespace {

constexpr std::size_t waiting_traces_max = 2'000;  // in each queue, where a trace counts as one byte
constexpr std::int64_t apply_wait_us_max = 30'000'000;
constexpr std::chrono::seconds export_every{1};
// Not sampled, because the endpoint may be a Weirhouse that would trace the export.
constexpr const char* export_traceparent = "00-00000000000000000000000000000001-0000000000000001-00";

obs::Counter traces_counter(obs::Metrics& metrics, const char* result) {
    return metrics.counter("weir_traces_total", "Traces of sampled requests, by result.", {{"result", result}});
}

}  // namespace

Tracer::Tracer(const CurrentSettings& settings, obs::Metrics& metrics, Clock& clock)
    : settings_(settings),
      clock_(clock),
      exported_(traces_counter(metrics, "exported")),
      dropped_(traces_counter(metrics, "dropped")),
      chance_(os::random_u64()),
      answered_(waiting_traces_max),
      finished_(waiting_traces_max),
      follower_(os::start_thread("weir-traces", [this] { follow(); })),
      exporter_(os::start_thread("weir-otlp", [this] { export_all(); })) {}

Tracer::~Tracer() {
    answered_.close();
    finished_.close();
    if (const auto client = client_.get()) (*client)->cancel();
    if (const auto tokens = tokens_.get()) (*tokens)->cancel();
}

void Tracer::add(http::IngestTrace&& trace) {
    if (!answered_.post(std::move(trace), 1)) dropped_.add();
}

void Tracer::follow() {
    while (!answered_.closed()) {
        std::vector<http::IngestTrace> traces;
        answered_.wait_for(std::chrono::minutes(1));
        const std::size_t held = answered_.drain_held(traces);
        for (const http::IngestTrace& trace : traces)
            if (!finished_.post(spans_of(trace, wait_for_apply(trace)), 1)) dropped_.add();
        answered_.release(held);
    }
}

std::int64_t Tracer::wait_for_apply(const http::IngestTrace& trace) {
    while (trace.shard != nullptr && !answered_.closed()) {
        if (trace.shard->wait_visible(trace.index, std::chrono::milliseconds(50))) return clock_.monotonic_us();
        if (clock_.monotonic_us() - trace.answered_us > apply_wait_us_max) break;
    }
    return 0;
}

std::string Tracer::new_id() {
    return std::string(bytes_of(le64(chance_.next() | 1)));
}

Tracer::Spans Tracer::spans_of(const http::IngestTrace& trace, std::int64_t applied_us) {
    const std::int64_t now_us = clock_.monotonic_us();
    const std::int64_t epoch_us = clock_.wall_ms() * 1000 - now_us;
    Spans spans{{.trace_id = trace.parent.trace_id.empty() ? new_id() + new_id() : trace.parent.trace_id,
                 .id = new_id(),
                 .parent_id = trace.parent.span_id,
                 .name = concat("POST ", trace.route),
                 .start_us = epoch_us + trace.began_us,
                 .end_us = epoch_us + trace.answered_us,
                 .is_server = true,
                 .has_failed = trace.status >= 500,
                 .attributes = {{"http.route", std::string(trace.route)},
                                {"http.response.status_code", std::int64_t{trace.status}},
                                {"http.request.body.size", trace.bytes},
                                {"weir.events", trace.events}}}};
    if (!trace.stream.empty()) spans[0].attributes.emplace_back("weir.stream", printable(trace.stream));
    if (!trace.key.empty()) spans[0].attributes.emplace_back("weir.key", trace.key);
    const auto add_step = [&](const char* name, std::int64_t from_us, std::int64_t to_us, bool has_failed) {
        spans.push_back(
            {spans[0].trace_id, new_id(), spans[0].id, name, epoch_us + from_us, epoch_us + to_us, false, has_failed});
    };
    const bool was_decoded = trace.decoded_us != 0;
    if (trace.received_us != 0)
        add_step("decode", trace.received_us, was_decoded ? trace.decoded_us : trace.answered_us, trace.status >= 400);
    if (was_decoded) add_step("replicate", trace.decoded_us, trace.answered_us, trace.status >= 500);
    if (was_decoded) spans[1].has_failed = false;
    if (trace.shard != nullptr)
        add_step("apply", trace.answered_us, applied_us != 0 ? applied_us : now_us, applied_us == 0);
    return spans;
}

void Tracer::export_all() {
    for (bool is_failing = false;;) {  // until the inbox is closed
        finished_.wait_for(export_every, waiting_traces_max);
        if (finished_.closed()) return;
        std::vector<Spans> traces;
        finished_.drain(traces);
        if (traces.empty()) continue;
        Spans spans;
        for (Spans& trace : traces)
            std::ranges::move(trace, std::back_inserter(spans));
        const Status sent = send(spans);
        (sent ? exported_ : dropped_).add(static_cast<double>(traces.size()));
        if (!sent && !is_failing) obs::log(obs::Level::warning, "traces_not_sent", {{"why", sent.error().detail}});
        is_failing = !sent;
    }
}

Status Tracer::send(const Spans& spans) {
    const std::shared_ptr<const LoadedSettings> now = settings_.now();
    const connection::Connection* to = now->settings.connections->find(now->settings.traces_to);
    if (to == nullptr || to->kind != connection::Kind::webhook)
        return connection::no_connection(now->settings.traces_to);
    if (const std::string made_of = to->address() + ' ' + to->options(); made_of != client_settings_) {
        client_settings_ = made_of;
        client_.set(
            std::make_shared<const std::unique_ptr<connection::HttpClient>>(std::make_unique<connection::HttpClient>(
                to->address(), to->ca_file, connection::HttpOptions{to->uses_environment})));
        tokens_.set(std::make_shared<const std::unique_ptr<connection::AccessTokens>>(
            std::make_unique<connection::AccessTokens>(to->oauth, *to)));
    }
    const connection::Url& url = to->parts;
    const obs::Attributes resource{{"service.name", std::string("weir")},
                                   {"service.version", std::string(WEIR_VERSION)},
                                   {"service.instance.id", now->settings.node_id}};
    connection::HttpRequest request{
        "POST",
        (url.path.size() > 1 ? url.path : "/v1/traces") + (url.query.empty() ? "" : "?" + url.query),
        {{"Content-Type", "application/x-protobuf"}, {"traceparent", export_traceparent}},
        obs::encode_spans(resource, spans)};
    const std::string token = to->oauth.id.empty() ? to->secret : TRY((*tokens_.get())->token());
    if (!token.empty()) request.headers["Authorization"] = "Bearer " + token;
    const connection::HttpResponse response = TRY((*client_.get())->send(std::move(request)));
    if (response.is_success()) return {};
    if (response.status == 401) (*tokens_.get())->forget(token);
    return make_error(Errc::io, to->address(), " answered ", response.status);
}

}  // namespace weir::server

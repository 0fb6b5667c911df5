// Turns sampled requests into spans, and sends them to an OTLP/HTTP endpoint.
//
//   the door --> weir-traces: waits until the events are visible --> weir-otlp: one request a second
//
// Both queues are bounded. Traces that find no room, or that the endpoint does not take, are dropped and counted.
// Owner: the main thread, except for add().
#pragma once

#include "base/clock.h"
#include "base/prng.h"
#include "base/result.h"
#include "http/ingest_trace.h"
#include "obs/metrics.h"
#include "obs/trace.h"
#include "os/inbox.h"
#include "os/snapshot.h"
#include "server/current_settings.h"

#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <vector>

namespace weir::connection {
class AccessTokens;
class HttpClient;
}  // namespace weir::connection

namespace weir::server {

class Tracer {
  public:
    // All three outlive this object. It must end before the shards do.
    Tracer(const CurrentSettings& settings, obs::Metrics& metrics, Clock& clock);
    ~Tracer();
    void add(http::IngestTrace&& trace);  // never blocks; any thread

  private:
    using Spans = std::vector<obs::Span>;
    void follow();
    std::int64_t wait_for_apply(const http::IngestTrace& trace);  // when it was seen; 0: not in time
    Spans spans_of(const http::IngestTrace& trace, std::int64_t applied_us);
    std::string new_id();
    void export_all();
    Status send(const Spans& spans);

    const CurrentSettings& settings_;
    Clock& clock_;
    const obs::Counter exported_, dropped_;
    Prng chance_;                  // weir-traces
    std::string client_settings_;  // weir-otlp: what `client_` was made of
    os::Snapshot<std::unique_ptr<connection::HttpClient>> client_{nullptr};
    os::Snapshot<std::unique_ptr<connection::AccessTokens>> tokens_{nullptr};
    os::Inbox<http::IngestTrace> answered_;
    os::Inbox<Spans> finished_;
    std::jthread follower_, exporter_;
};

}  // namespace weir::server

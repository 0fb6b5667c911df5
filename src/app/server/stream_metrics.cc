#include "server/stream_metrics.h"

#include "store/reader.h"

#include <array>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

namespace weir::server {
namespace {

// The oldest streams have series of their own, so that a series does not come and go with the traffic.
constexpr std::size_t named_streams_max = 100;
constexpr const char* other_streams = "(other)";  // no stream can have this name
constexpr std::array stream_results{"stored", "duplicate", "dead_lettered", "refused"};

Result<std::vector<obs::Metrics::Sample>> read_stream_counters(const shard::Handle& shard, Clock& clock) {
    std::vector<obs::Metrics::Sample> samples;
    if (!shard.ready()) return samples;
    const auto reader = TRY(store::Reader::open(shard.data_dir() + "/view.db", [&] { return clock.monotonic_us(); }));
    std::size_t streams = 0;
    const auto add = [&](const std::vector<store::Value>& row) {
        if (streams <= named_streams_max) {
            const std::string name(streams < named_streams_max ? row[0].text : other_streams);
            for (const char* result : stream_results)
                samples.push_back({{{"stream", name}, {"result", result}}});
        }
        ++streams;
        for (std::size_t i = 0; i < stream_results.size(); ++i)
            samples[samples.size() - stream_results.size() + i].value += static_cast<double>(row[i + 1].integer);
    };
    TRY(reader->begin_snapshot());
    TRY(reader->query_internal(
        "SELECT name, coalesce(stored, 0), coalesce(duplicate, 0), coalesce(dead_lettered, 0), coalesce(refused, 0) "
        "FROM _objects o LEFT JOIN _counters c ON c.stream = o.id WHERE kind = 'stream' ORDER BY id",
        add));
    reader->end_snapshot();
    return samples;
}

}  // namespace

void register_stream_metrics(obs::Metrics& metrics, const shard::Handle& shard, Clock& clock) {
    metrics.on_scrape("weir_stream_events_total",
                      "Events received since the stream was created, by stream and outcome.", true, [&shard, &clock] {
                          // Missing series are a gap to Prometheus; zeros would be a reset.
                          auto samples = read_stream_counters(shard, clock);
                          return samples ? std::move(samples).value() : std::vector<obs::Metrics::Sample>();
                      });
}

}  // namespace weir::server

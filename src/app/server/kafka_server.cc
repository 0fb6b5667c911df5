#include "server/kafka_server.h"

#include "store/reader.h"

#include <utility>
#include <vector>

namespace weir::server {
namespace {

// Up to 1,000 series. The oldest streams come first, so that a series does not come and go with the traffic.
constexpr const char* group_lag_sql =
    "SELECT g.name, o.name, sum(e.end_offset - min(max(g.committed, e.start_offset), e.end_offset)) FROM "
    "_group_offsets "
    "g JOIN _objects o ON o.id = g.stream JOIN _ends e ON e.stream = g.stream AND e.partition = g.partition WHERE "
    "g.committed >= 0 GROUP BY g.stream, g.name ORDER BY g.stream, g.name LIMIT 1000";

// Each row has the values of `labels`, and then the number.
Result<std::vector<obs::Metrics::Sample>> read_samples(const shard::Handle& shard, Clock& clock, const char* sql,
                                                       const std::vector<std::string>& labels) {
    std::vector<obs::Metrics::Sample> samples;
    const auto reader = TRY(store::Reader::open(shard.data_dir() + "/view.db", [&] { return clock.monotonic_us(); }));
    TRY(reader->begin_snapshot());
    TRY(reader->query_internal(sql, [&](const std::vector<store::Value>& row) {
        obs::Labels values;
        for (std::size_t i = 0; i < labels.size(); ++i)
            values.emplace(labels[i], row[i].text);
        samples.push_back({std::move(values), static_cast<double>(row.back().integer)});
    }));
    reader->end_snapshot();
    return samples;
}

}  // namespace

Result<std::unique_ptr<kafka::Server>> open_kafka_server(const Settings& settings, Doors& doors,
                                                         const kafka::Parts& parts, const shard::LocalShard& shard,
                                                         ClusterMember* member) {
    if (!settings.kafka.address) return std::unique_ptr<kafka::Server>();
    kafka::Options options;
    options.listener = settings.kafka;
    options.certificate = doors.certificate;
    options.keys = doors.keys;
    options.undeclared_streams = settings.undeclared_streams;
    options.memory = doors.memory;
    options.connections_max = doors.take_connections(kafka::connections_max);
    options.node_id = settings.node_id;
    options.cluster_state = doors.cluster_state;
    options.shards = member == nullptr ? nullptr : &member->shards();
    options.leadership = [&raft = shard.raft(), member, self = settings.node_id] {
        std::string leader = member == nullptr ? self : member->controller().leader_name();
        return kafka::Leadership{raft.term(), leader == self, std::move(leader)};
    };
    auto port = TRY(kafka::Server::open(std::move(options), parts));
    if (member != nullptr) member->controller().set_kafka(settings.kafka.advertise.value_or(port->address()).text());
    return port;
}

std::string kafka_banner(const kafka::Server* port) {
    return port == nullptr ? "" : "  Kafka      " + port->address().text() + '\n';
}

void register_group_metrics(obs::Metrics& metrics, const shard::Handle& shard, Clock& clock) {
    const auto add = [&](const char* name, const char* help, const char* sql, const std::vector<std::string>& labels) {
        metrics.on_scrape(name, help, false, [&shard, &clock, sql, labels] {
            auto samples = read_samples(shard, clock, sql, labels);
            return samples ? std::move(samples).value() : std::vector<obs::Metrics::Sample>();
        });
    };
    add("weir_group_lag_events", "Stored events after a consumer group's committed offsets, by stream.", group_lag_sql,
        {"group", "stream"});
    add("weir_transactions_open", "Unfinished Kafka transactions that write to this shard.",
        "SELECT count(*) FROM _staged", {});
    add("weir_transactions_staged_bytes", "Bytes that unfinished Kafka transactions have staged in this shard.",
        "SELECT coalesce(sum(bytes), 0) FROM _staged", {});
}

}  // namespace weir::server

#include "server/node_metrics.h"

#include "os/usage.h"
#include "query/flow_shares.h"
#include "query/storage_use.h"
#include "query/view_db.h"
#include "store/reader.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <utility>
#include <vector>

namespace weir::server {
namespace {

using Samples = std::vector<obs::Metrics::Sample>;

// The oldest streams have series of their own, so that a series does not come and go with the traffic.
constexpr std::size_t named_streams_max = 100;
constexpr std::size_t sized_objects_max = 20;
constexpr const char* other_streams = "(other)";  // no stream can have this name
constexpr std::array stream_results{"stored", "duplicate", "dead_lettered", "refused"};

// Up to 1,000 series. The oldest streams come first, so that a series does not come and go with the traffic.
constexpr const char* group_lag_sql =
    "SELECT g.name, o.name, sum(e.end_offset - min(max(g.committed, e.start_offset), e.end_offset)) FROM "
    "_group_offsets g JOIN _objects o ON o.id = g.stream JOIN _ends e ON e.stream = g.stream AND e.partition = "
    "g.partition WHERE g.committed >= 0 GROUP BY g.stream, g.name ORDER BY g.stream, g.name LIMIT 1000";

// A metric without labels.
void add_number(obs::Metrics& metrics, const char* name, const char* help, bool is_counter,
                std::function<double()> read) {
    metrics.on_scrape(name, help, is_counter, [read = std::move(read)] { return Samples{{{}, read()}}; });
}

Status read_view_rows(const shard::Handle& shard, Clock& clock, const char* sql,
                      const std::function<void(const std::vector<store::Value>&)>& take) {
    if (shard.disk_hangs()) return shard.serves_writes();  // the scrape must not hang with it
    const auto reader = TRY(store::Reader::open(shard.data_dir() + "/view.db", [&] { return clock.monotonic_us(); }));
    TRY(reader->begin_snapshot());
    TRY(reader->query_internal(sql, take));
    reader->end_snapshot();
    return {};
}

// Missing series are a gap to Prometheus; zeros would be a reset.
Samples read_stream_counters(const shard::Handle& shard, Clock& clock) {
    Samples samples;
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
    const char* const sql =
        "SELECT name, coalesce(stored, 0), coalesce(duplicate, 0), coalesce(dead_lettered, 0), coalesce(refused, 0) "
        "FROM _objects o LEFT JOIN _counters c ON c.stream = o.id WHERE kind = 'stream' ORDER BY id";
    return shard.ready() && read_view_rows(shard, clock, sql, add) ? samples : Samples();
}

Result<Samples> read_largest_objects(const shard::Handle& shard, Clock& clock) {
    if (shard.disk_hangs()) return Samples();
    const auto reader = TRY(store::Reader::open(shard.data_dir() + "/view.db", [&] { return clock.monotonic_us(); }));
    TRY(reader->begin_snapshot());
    const std::vector<query::StorageUse> largest =
        TRY(query::largest_objects(*reader, shard.data_dir(), sized_objects_max));
    Samples samples;
    for (const query::StorageUse& one : largest)
        samples.push_back({{{"kind", one.kind}, {"object", one.name}}, static_cast<double>(one.bytes)});
    return samples;
}

Result<Samples> read_share_samples(const shard::Handle& shard, Clock& clock) {
    Samples samples;
    if (shard.disk_hangs()) return samples;
    const auto reader = TRY(query::open_view_db(shard.data_dir()));
    TRY(reader->begin_snapshot());
    for (const query::FlowShare& flow : TRY(query::read_flow_shares(*reader, clock.wall_ms())))
        samples.push_back({{{"flow", flow.name}}, flow.share});
    return samples;
}

// Each row has the values of `labels`, and then the number.
Samples read_samples(const shard::Handle& shard, Clock& clock, const char* sql,
                     const std::vector<std::string>& labels) {
    Samples samples;
    const Status read = read_view_rows(shard, clock, sql, [&](const std::vector<store::Value>& row) {
        obs::Labels values;
        for (std::size_t i = 0; i < labels.size(); ++i)
            values.emplace(labels[i], row[i].text);
        samples.push_back({std::move(values), static_cast<double>(row.back().integer)});
    });
    return read ? samples : Samples();
}

}  // namespace

void register_key_metrics(obs::Metrics& metrics, const auth::Activity& activity) {
    // The series of all other objects are read from the catalog at each scrape, so they end by themselves.
    metrics.hide_removed("key", [&activity](const std::string& name) { return activity.has_caller(name); });
    metrics.hide_removed("hook", [&activity](const std::string& name) { return activity.has_caller("hook:" + name); });
    const auto add = [&](const char* name, const char* help, std::uint64_t Usage::*member, double unit) {
        metrics.on_scrape(name, help, true, [&activity, member, unit] {
            Samples samples;
            for (const UsageRow& row : activity.totals())
                samples.push_back({{{"key", row.key}}, static_cast<double>(row.usage.*member) * unit});
            return samples;
        });
    };
    add("weir_key_events_total", "Events that an API key has sent to this node.", &Usage::events, 1);
    add("weir_key_bytes_total", "Bytes of events that an API key has sent to this node.", &Usage::bytes, 1);
    add("weir_key_query_seconds_total", "Time that an API key's queries have taken.", &Usage::query_us, 1e-6);
    add("weir_key_throttled_total", "Times that a rate limit has refused or delayed an API key.", &Usage::throttled, 1);
}

void register_machine(obs::Metrics& metrics, os::Disk& disk, const std::string& data_dir) {
    add_number(metrics, "process_resident_memory_bytes",
               "Resident memory of the server process, without its query workers.", false,
               [] { return os::usage_of_this_process().resident_bytes; });
    add_number(metrics, "process_cpu_seconds_total", "User and system CPU time of the server process.", true,
               [] { return static_cast<double>(os::usage_of_this_process().cpu_us) / 1e6; });
    add_number(metrics, "weir_disk_free_bytes", "Free space on the disk of the data directory.", false,
               [&disk, data_dir] {
                   const auto free_bytes = disk.free_bytes(data_dir);
                   return free_bytes ? static_cast<double>(free_bytes.value()) : std::nan("");
               });
}

void register_spill_metrics(obs::Metrics& metrics, const std::shared_ptr<const query::SpillBudget>& budget) {
    add_number(metrics, "weir_query_spill_bytes",
               "Disk space that running queries use for sorts, groups, joins and unread results.", false,
               [budget] { return budget->bytes.load(); });
    add_number(metrics, "weir_query_spilled_bytes_total",
               "Disk space that queries were given for sorts, groups, joins and unread results.", true,
               [budget] { return budget->bytes_total.load(); });
    add_number(metrics, "weir_query_spill_refused_total", "Times that a query was refused more disk space.", true,
               [budget] { return budget->refusals.load(); });
}

void register_compactor_metrics(obs::Metrics& metrics, const query::Compactor::Counters& counters) {
    add_number(metrics, "weir_column_files_written_total", "Column files written since the start.", true,
               [&counters] { return counters.column_files.load(); });
    add_number(metrics, "weir_column_files_damaged_total", "Column files that were found damaged, and removed.", true,
               [&counters] { return counters.damaged_column_files.load(); });
    add_number(metrics, "weir_segments_compressed_total", "Segments compressed since the start.", true,
               [&counters] { return counters.compressed_segments.load(); });
}

void register_stream_metrics(obs::Metrics& metrics, const shard::Handle& shard, Clock& clock) {
    metrics.on_scrape("weir_stream_events_total",
                      "Events received since the stream was created, by stream and outcome.", true,
                      [&shard, &clock] { return read_stream_counters(shard, clock); });
    metrics.on_scrape("weir_flow_apply_ratio",
                      "Share of the apply thread's time, for the 20 heaviest views, derived streams and tables.", false,
                      [&shard, &clock] {
                          Result<Samples> samples = read_share_samples(shard, clock);
                          return samples ? std::move(samples).value() : Samples();
                      });
    metrics.on_scrape("weir_object_bytes", "Disk space of the 20 largest streams, tables and views on this node.",
                      false, [&shard, &clock] {
                          Result<Samples> samples = read_largest_objects(shard, clock);
                          return samples ? std::move(samples).value() : Samples();
                      });
}

void register_group_metrics(obs::Metrics& metrics, const shard::Handle& shard, Clock& clock) {
    const auto add = [&](const char* name, const char* help, const char* sql, const std::vector<std::string>& labels) {
        metrics.on_scrape(name, help, false,
                          [&shard, &clock, sql, labels] { return read_samples(shard, clock, sql, labels); });
    };
    add("weir_group_lag_events", "Stored events after a consumer group's committed offsets, by stream.", group_lag_sql,
        {"group", "stream"});
    add("weir_group_members", "Members of a consumer group. Its type is classic or consumer.",
        "SELECT name, iif(name IN (SELECT name FROM _consumer_groups), 'consumer', 'classic'), members FROM _groups "
        "WHERE members > 0 ORDER BY name LIMIT 1000",
        {"group", "type"});
    add("weir_transactions_open", "Unfinished Kafka transactions that write to this shard.",
        "SELECT count(*) FROM _staged", {});
    add("weir_transactions_staged_bytes", "Bytes that unfinished Kafka transactions have staged in this shard.",
        "SELECT coalesce(sum(bytes), 0) FROM _staged", {});
}

void register_cluster_metrics(obs::Metrics& metrics, const std::string& self, const cluster::ReadState& state) {
    using cluster::ClusterState, cluster::NodeState;
    const auto whole = [&](const char* name, const char* help, bool is_counter, auto read) {
        add_number(metrics, name, help, is_counter, [state, read] { return read(state()); });
    };
    const auto by_node = [&](const char* name, const char* help, auto read) {
        metrics.on_scrape(name, help, false, [state, read] {
            Samples samples;
            for (const NodeState& node : state().nodes)
                samples.push_back({{{"node", node.name}}, static_cast<double>(read(node))});
            return samples;
        });
    };
    const auto is_up = [](const NodeState& node) { return node.role != cluster::NodeRole::away; };
    whole("weir_cluster_is_leader", "1 if this node is the leader.", false,
          [self](const ClusterState& now) { return now.leader == self; });
    whole("weir_cluster_has_leader", "1 if this node knows a leader.", false,
          [](const ClusterState& now) { return !now.leader.empty(); });
    whole("weir_cluster_members", "Nodes of the cluster, including replicas and nodes that are joining.", false,
          [](const ClusterState& now) { return now.nodes.size(); });
    whole("weir_cluster_members_up", "Nodes that this node reaches, including itself.", false,
          [is_up](const ClusterState& now) { return std::ranges::count_if(now.nodes, is_up); });
    whole("weir_cluster_spare_voters", "How many more voters can fail before writes stop.", false,
          [](const ClusterState& now) { return now.spare_voters; });
    whole("weir_cluster_elections_total",
          "Elections and hand-overs that this node has seen since it first saw a leader.", true,
          [](const ClusterState& now) { return now.election_count; });
    whole("weir_cluster_replication_sent_bytes_total",
          "Bytes of log and heartbeats sent to other nodes, after compression.", true,
          [](const ClusterState& now) { return now.replication_sent_bytes; });
    whole("weir_archive_failing", "1 while uploads to the archive fail, or only other nodes than the leader have one.",
          false, [](const ClusterState& now) { return now.archive && !now.archive->error.empty(); });
    by_node("weir_cluster_node_up", "1 if this node reaches that node.", is_up);
    by_node("weir_cluster_node_lag_entries", "Committed log entries that a node has not applied.",
            [](const NodeState& node) { return node.lag_entries; });
    by_node(
        "weir_cluster_node_lag_seconds", "Age of the oldest committed entry that a node has not applied.",
        [](const NodeState& node) { return node.lag_ms < 0 ? std::nan("") : static_cast<double>(node.lag_ms) / 1000; });
    by_node("weir_scrub_damaged_files", "Damaged files of a node that are not healed.",
            [](const NodeState& node) { return node.scrub.damaged_files; });
    by_node("weir_scrub_healed_files", "Files that a node has healed since it opened its data.",
            [](const NodeState& node) { return node.scrub.healed_files; });
    by_node("weir_scrub_finished_timestamp_seconds", "When the last scrub of a node finished; 0: never.",
            [](const NodeState& node) { return node.scrub.finished_at_ms / 1000; });
    by_node("weir_cluster_node_clock_offset_seconds", "A node's wall clock minus the cluster's.",
            [](const NodeState& node) { return static_cast<double>(node.clock_offset_ms) / 1000; });
}

void register_cluster_events(obs::Metrics& metrics, const shard::LocalShard& own, const cluster::ShardSet* others) {
    const auto read = [&own, others] {
        const shard::EventCounts here = own.applied_events();
        const shard::EventCounts elsewhere = others == nullptr ? shard::EventCounts() : others->others_events();
        Samples samples;
        samples.reserve(here.size());
        for (std::size_t i = 0; i < here.size(); ++i)
            samples.push_back({{{"result", shard::event_results[i]}}, static_cast<double>(here[i] + elsewhere[i])});
        return samples;
    };
    metrics.on_scrape("weir_cluster_events_total", "Events received by any node, by outcome. Every node counts all.",
                      true, read);
}

void register_shard_states(obs::Metrics& metrics, const cluster::ReadShards& shards) {
    const auto by_shard = [&](const char* name, const char* help, auto read) {
        metrics.on_scrape(name, help, false, [shards, read] {
            Samples samples;
            for (const cluster::ShardState& shard : shards())
                samples.push_back({{{"shard", std::to_string(shard.id.value)}}, static_cast<double>(read(shard))});
            return samples;
        });
    };
    by_shard("weir_cluster_shard_up", "1 if this node reaches that shard, and it takes writes.",
             [](const cluster::ShardState& shard) { return shard.state == cluster::Availability::ready; });
    by_shard("weir_cluster_shard_held", "1 while a restored shard is on hold.",
             [](const cluster::ShardState& shard) { return shard.is_held; });
    by_shard("weir_cluster_shard_streams", "Streams and tables of a shard; 0 while it cannot be reached.",
             [](const cluster::ShardState& shard) { return shard.streams; });
}

}  // namespace weir::server

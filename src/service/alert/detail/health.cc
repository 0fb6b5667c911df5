#include "alert/detail/health.h"

#include "alert/detail/model.h"
#include "base/limits.h"
#include "base/text.h"
#include "catalog/growing_views.h"
#include "catalog/public_streams.h"
#include "cluster/shards.h"
#include "cluster/token_secrets.h"
#include "definitions/archive_objects.h"
#include "definitions/connector_state.h"
#include "definitions/customer_access.h"
#include "definitions/disk_shortfall.h"
#include "planner/refresh.h"
#include "query/groups.h"
#include "query/storage_use.h"
#include "sql/statement.h"
#include "statement/groups.h"
#include "store/reader.h"

#include <algorithm>
#include <set>
#include <variant>

namespace weir::alert {
namespace {

using Row = std::vector<store::Value>;

constexpr std::size_t unapplied_max = 1000, measured_objects_max = 10, named_objects_max = 3;
// A new type counts for this many checks, and then it is the normal one.
constexpr std::int64_t new_type_checks = 360;
// Counts that nobody reads wait some seconds for the checkpoint. Below this limit, that would look like a silence.
constexpr std::int64_t short_silence_ms = 30'000;

Result<Counts> read_counts(store::Reader& reader, std::int64_t now_ms) {
    Counts counts;
    TRY(reader.query_internal(
        "SELECT o.id, o.name, c.stored + c.duplicate + c.dead_lettered + c.refused, c.dead_lettered, "
        "iif(f.id IS NULL, l.append_time, 0) FROM _objects o LEFT JOIN _counters c ON c.stream = o.id LEFT JOIN "
        "_last_events l ON l.stream = o.id LEFT JOIN _flows f ON f.id = o.id WHERE o.kind = 'stream'",
        [&](const Row& row) {
            counts.streams[row[0].integer] = {std::string(row[1].text), row[2].integer, row[3].integer, row[4].integer};
        }));
    const auto add_end = [&](const Row& row) {
        const auto stream = counts.streams.find(row[0].integer);
        if (stream != counts.streams.end()) stream->second.end_offsets.push_back(row[1].integer);
    };
    TRY(reader.query_internal("SELECT stream, end_offset FROM _ends WHERE partition >= 0 ORDER BY stream, partition",
                              add_end));
    // An event does not count until its WAIT is over. The unlisted ones are newer than the listed ones.
    TRY(reader.query_internal(
        "WITH due AS (SELECT view, reason, iif(waiting > 0, listed - waiting, listed + unlisted) AS n FROM (SELECT *, "
        "(SELECT count(*) FROM _omitted_events e WHERE e.view = m.view AND e.reason = m.reason AND m.reason = "
        "'no_partner' AND e.waits_until > ?1) AS waiting FROM _omissions m)) "
        "SELECT o.id, o.name, o.state, v.seen, v.late, (SELECT sum(n) FROM due WHERE view = o.id), "
        "(SELECT n FROM due WHERE view = o.id AND reason = 'no_partner') "
        "FROM _objects o LEFT JOIN _views v ON v.view = o.id WHERE o.kind = 'view' OR (o.kind = "
        "'stream' AND o.id IN (SELECT id FROM _flows))",
        [&](const Row& row) {
            const Result<apply::FlowState> state = apply::FlowState::parse(row[2].text);
            counts.views[row[0].integer] = {
                std::string(row[1].text), state ? state.value() : apply::FlowState::stopped(state.error().detail),
                row[3].integer,           row[4].integer,
                row[5].integer,           row[6].integer};
        },
        {store::Value::of(now_ms)}));
    return counts;
}

// An idle partition stays behind by its IDLE AFTER, which is what that clause asks for.
Status read_waits(store::Reader& reader, const catalog::CatalogSnapshot& present, Health& health) {
    std::map<ObjectId, Health::Wait> waits;
    const auto id_of = [](const store::Value& id) {
        return ObjectId::from_packed(static_cast<std::uint64_t>(id.integer));
    };
    TRY(reader.query_internal(
        "SELECT o.id, o.name, w.stream, w.partition, w.waited, (SELECT idle BETWEEN 1 AND ?1 FROM _watermarks m WHERE "
        "m.view = w.view AND m.partition % 1000000 = w.partition ORDER BY m.partition DESC) "
        "FROM _waits w JOIN _objects o ON o.id = w.view WHERE o.state = 'live' AND o.kind <> 'replacement'",
        [&](const Row& row) {
            const catalog::AwaitedPartition awaited{id_of(row[2]), static_cast<PartitionNo>(row[3].integer)};
            const record::StreamPtr idle =
                row[5].integer != 0 ? catalog::find_stream(present, {}, awaited.stream) : nullptr;
            if (row[4].integer - (idle != nullptr ? idle->schema.idle_after_ms : 0) <=
                health.reloadable.settings.lag_ms)
                return;
            // The first check after a start must not end a wait that is logged.
            waits[id_of(row[0])] = {awaited, std::string(row[1].text), catalog::wait_text(present, awaited),
                                    health.counts.empty() || health.waits.contains(id_of(row[0]))};
        },
        {store::Value::of(health.now_ms)}));
    health.waits = std::move(waits);
    return {};
}

std::map<std::string, std::string> failed_refreshes_in(const apply::Definitions& present) {
    std::map<std::string, std::string> failures;
    for (const auto& [name, view] : present.views) {
        if (view->type != apply::FlowType::refreshed_view) continue;
        const auto state = apply::RefreshState::of(*present.objects, view->id);
        if (!state.failure.empty()) failures[view->name] = state.failure;
    }
    return failures;
}

std::vector<catalog::Fault> incomplete_relations(const catalog::HealthReport& report) {
    std::vector<catalog::Fault> faults;
    if (report.is_all_current()) return faults;
    const auto add = [&](const std::string& name) {
        catalog::Fault fault = report.worst_of(name);
        if (fault.health == catalog::Health::incomplete && fault.origin.empty() && !fault.is_expected &&
            !fault.is_copying && fault.fails < catalog::Fails::none)
            faults.push_back(std::move(fault));
    };
    for (const auto& [name, stream] : report.definitions()->streams)
        add(name);
    for (const auto& [name, flow] : report.definitions()->views)
        if (flow->kind == apply::FlowKind::view && !flow->traits().is_recomputed)
            add(name);  // refreshed views are left out, because a first refresh may take long
    return faults;
}

// A member that had several types from the start has not changed.
Result<std::vector<TypeChange>> read_type_changes(store::Reader& reader, std::int64_t now_ms, std::int64_t every_ms) {
    std::vector<TypeChange> changes;
    const auto span = [every_ms](auto checks) {
        return store::Value::of(static_cast<std::int64_t>(checks) * every_ms);
    };
    TRY(reader.query_internal(
        "SELECT o.name, ltrim(f.field, '$.'), p.type, f.type, max(p.weight) FROM _fields f JOIN _objects o ON o.id = "
        "f.stream JOIN "
        "_fields p ON p.stream = f.stream AND p.field = f.field WHERE f.first_seen > ?1 - ?2 AND f.last_seen > ?1 - ?3 "
        "AND p.first_seen < f.first_seen - ?4 AND 'null' NOT IN (p.type, f.type) AND f.field GLOB '$*' GROUP BY 1, 2 "
        "LIMIT 1000",
        [&](const Row& row) {
            changes.push_back({std::string(row[0].text), std::string(row[1].text), std::string(row[2].text),
                               std::string(row[3].text)});
        },
        {store::Value::of(now_ms), span(new_type_checks), span(trend_checks), span(rate_checks)}));
    return changes;
}

double share_of(std::int64_t part, std::int64_t whole) {
    return whole <= 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
}

Result<std::map<std::string, Health::Shortened>> read_shortened(store::Reader& reader,
                                                                const catalog::CatalogSnapshot& present,
                                                                std::int64_t now_ms) {
    std::map<std::string, Health::Shortened> found;
    TRY(reader.query_internal(
        "SELECT o.name, c.kept_since FROM _disk_cuts c JOIN _objects o ON o.id = c.stream", [&](const Row& row) {
            const record::StreamPtr stream = present.stream(row[0].text);
            if (stream != nullptr && stream->is_shortened(row[1].integer, now_ms))
                found[stream->name] = {now_ms - row[1].integer, stream->retain_ms, stream->retain_min_ms};
        }));
    return found;
}

// Each group is as far behind as its slowest partition.
Status add_groups(const Parts& parts, store::Reader& reader, std::int64_t now_ms, std::vector<Consumer>& consumers) {
    std::vector<query::GroupPosition> positions = TRY(query::read_commits(reader, std::nullopt));
    // Shard 0 has the groups. While it is down, their lag is unknown.
    if (parts.own_shard.id() != ShardId() && parts.statements.shards != nullptr)
        if (auto commits = statement::group_commits(parts.statements, std::nullopt))
            positions = std::move(commits).value();
    TRY(query::add_streams(reader, {}, positions));
    TRY(query::add_lag_times(reader, parts.disk, parts.own_shard.data_dir(), {now_ms}, positions));
    const auto present = parts.statements.catalog.snapshot();
    for (const query::GroupPosition& position : positions) {
        const record::StreamPtr stream = present->stream(position.stream);
        if (stream == nullptr || (position.lag.value_or(0) == 0 && position.missed == 0)) continue;
        if (consumers.empty() || consumers.back().name != position.group || consumers.back().relation != stream->name)
            consumers.push_back({Consumer::Kind::group, position.group, stream->name});
        Consumer& group = consumers.back();
        group.missed += position.missed;
        group.skipped += position.skipped;
        group.lag_ms = std::max(group.lag_ms, position.lag_ms.value_or(0));
        group.retain_used = std::max(group.retain_used, share_of(group.lag_ms, stream->retain_ms));
        if (stream->retain_bytes <= 0 || !position.lag) continue;
        TRY(reader.query_internal(
            "SELECT sum(bytes), sum(iif(partition = ?2, end_offset - start_offset, 0)) FROM _ends WHERE stream = ?1 "
            "AND partition >= 0",
            [&](const Row& row) {
                const double used = share_of(row[0].integer, stream->retain_bytes);
                group.retain_used = std::max(group.retain_used, used * share_of(*position.lag, row[1].integer));
            },
            {store::Value::of(static_cast<std::int64_t>(stream->id.packed())),
             store::Value::of(std::int64_t{position.at.partition})}));
    }
    return {};
}

// Returns for how long the stream's oldest event has been stored. Only the first 8 partitions are sampled.
Result<std::int64_t> oldest_age_ms(const Parts& parts, store::Reader& reader, const record::Stream& stream,
                                   std::int64_t now_ms) {
    std::vector<query::GroupPosition> starts(static_cast<std::size_t>(std::min(stream.schema.partitions, 8)));
    for (std::size_t p = 0; p < starts.size(); p++) {
        starts[p].at = {stream.id, static_cast<PartitionNo>(p)};
        starts[p].committed = 0;
    }
    TRY(query::add_streams(reader, {}, starts));
    TRY(query::add_lag_times(reader, parts.disk, parts.own_shard.data_dir(), {now_ms}, starts));
    std::int64_t age_ms = 0;
    for (const query::GroupPosition& start : starts)
        age_ms = std::max(age_ms, start.lag_ms.value_or(0));
    return age_ms;
}

// Raises each consumer's `retain_used` if the disk cannot hold the whole RETAIN of its stream. Streams with MIN are
// shortened once free space falls to DiskLevels::low. The estimate assumes that they keep growing at their past rate.
Status measure_against_disk(const Parts& parts, store::Reader& reader, const std::vector<query::StorageUse>& largest,
                            Health& health) {
    const auto present = parts.statements.catalog.snapshot();
    double cuttable_bytes = 0;
    for (const query::StorageUse& one : largest)
        if (const record::StreamPtr stream = present->stream(one.name); stream && stream->retain_min_ms >= 0)
            cuttable_bytes += static_cast<double>(one.bytes);
    const std::uint64_t capacity = parts.disk.capacity_bytes(parts.own_shard.data_dir());
    const bool is_measured = cuttable_bytes > 0 && capacity > 0 && !health.free_bytes.empty();
    const auto low = static_cast<double>(apply::DiskLevels(capacity, limits::disk_reserve_bytes).low);
    const double growth = is_measured ? 1 + std::max(health.free_bytes.back().second - low, 0.0) / cuttable_bytes : 0;
    std::map<std::string, std::int64_t> ages_ms;
    for (Consumer& one : health.consumers) {
        const record::StreamPtr stream = present->stream(one.relation);
        if (stream == nullptr || stream->retain_min_ms < 0 || one.kind == Consumer::Kind::source || one.is_lossless)
            continue;
        if (const auto cut = health.shortened.find(one.relation); cut != health.shortened.end())
            one.retain_used = std::max(one.retain_used, share_of(one.lag_ms, cut->second.kept_ms));
        if (!is_measured || one.lag_ms <= stream->retain_min_ms / 2) continue;
        const auto [age, is_new] = ages_ms.try_emplace(one.relation);
        if (is_new) age->second = TRY(oldest_age_ms(parts, reader, *stream, health.now_ms));
        const double held_ms = std::max(growth * static_cast<double>(std::max(age->second, one.lag_ms)),
                                        static_cast<double>(stream->retain_min_ms));
        one.retain_used = std::max(one.retain_used, static_cast<double>(one.lag_ms) / held_ms);
    }
    return {};
}

Status read_disk_use(const Parts& parts, store::Reader& reader, Health& health) {
    const std::string dir = parts.own_shard.data_dir();
    health.server_bytes = health.others_bytes = 0;
    if (health.shortened.empty() || health.free_bytes.empty()) return {};
    for (const query::StorageUse& one : TRY(query::all_storage(reader, dir, dir + "/../..")))
        health.server_bytes += static_cast<double>(one.bytes);
    const double used = static_cast<double>(parts.disk.capacity_bytes(dir)) - health.free_bytes.back().second;
    health.others_bytes = std::max(used - health.server_bytes, 0.0);
    return {};
}

// Hidden streams are left to the rest of the disk, because no statement can change them.
Result<DiskSample> read_disk_sample(const Parts& parts, store::Reader& reader, const Health& health) {
    const auto present = parts.statements.catalog.snapshot();
    DiskSample sample{health.now_ms, static_cast<std::int64_t>(health.free_bytes.back().second)};
    for (query::StorageUse& one :
         TRY(query::largest_objects(reader, parts.own_shard.data_dir(), disk_sample_objects_max))) {
        const record::StreamPtr stream = present->stream(one.name);
        const apply::ViewPtr flow = present->flow(one.name);
        if (stream == nullptr && flow == nullptr) continue;
        DiskSample::Object object{.id = static_cast<std::int64_t>((stream != nullptr ? stream->id : flow->id).packed()),
                                  .bytes = one.bytes,
                                  .kind = std::move(one.kind),
                                  .name = std::move(one.name)};
        if (stream != nullptr && !stream->is_table()) {
            if (const std::int64_t age_ms = TRY(oldest_age_ms(parts, reader, *stream, health.now_ms)); age_ms > 0)
                object.oldest_ms = health.now_ms - age_ms;
            TRY(reader.query_internal("SELECT sum(bytes) FROM _ends WHERE stream = ?1 AND partition >= 0",
                                      [&object](const Row& row) { object.plain_bytes = row[0].integer; },
                                      {store::Value::of(object.id)}));
        }
        sample.objects.push_back(std::move(object));
    }
    return sample;
}

// The samples are kept in a file, so that a node that often restarts also gets its warning. A failure to read or write
// them only shortens the trend, and must not keep the other alerts from being checked.
void forecast_disk(const Parts& parts, store::Reader& reader, Health& health) {
    if (health.free_bytes.empty()) return;
    const std::string dir = parts.own_shard.data_dir(), path = dir + "/disk-trend";
    if (!health.disk_trend) {
        const Result<std::string> stored = os::read_file(parts.disk, path, DiskTrend::encoded_bytes_max);
        health.disk_trend = stored ? DiskTrend::decode(stored.value()) : DiskTrend();
    }
    DiskTrend& trend = *health.disk_trend;
    if (trend.wants_sample(health.now_ms)) {
        if (Result<DiskSample> sample = read_disk_sample(parts, reader, health)) {
            trend.add(std::move(sample).value());
            if (trend.size() > 1) (void)os::replace_file(parts.disk, path, trend.encode());
        }
    }
    const auto present = parts.statements.catalog.snapshot();
    health.disk_forecast =
        trend.forecast(health.free_bytes.back().second, parts.disk.capacity_bytes(dir), [&present](std::int64_t id) {
            return catalog::find_stream(*present, {}, ObjectId::from_packed(static_cast<std::uint64_t>(id)));
        });
}

// NULL if the table has no such column.
query::OwnedValue cell_of(const query::ServerTable& table, const std::vector<query::OwnedValue>& row,
                          const char* name) {
    const auto at = std::ranges::find(table.columns, name, &query::TableColumns::value_type::first);
    return at == table.columns.end() ? query::OwnedValue() : row[static_cast<std::size_t>(at - table.columns.begin())];
}

void add_connectors(const query::ServerTable& table, Consumer::Kind kind, const sql::StreamScope& scope,
                    std::vector<Consumer>& consumers) {
    for (const std::vector<query::OwnedValue>& row : table.rows_within(scope)) {
        const auto cell = [&](const char* name) { return cell_of(table, row, name); };
        Consumer connector{kind, cell("name").text, cell("relation").text, cell("lag_ms").integer,
                           cell("retain_used").real};
        // A sink of files waits for its EVERY on purpose.
        const Result<sql::Statement> parsed = sql::parse(cell("statement").text);
        if (const auto* said = parsed ? std::get_if<sql::ChangeConnector>(&parsed.value()) : nullptr) {
            connector.lag_ms -= said->every_ms;
            connector.is_lossless = said->is_lossless;
        }
        const std::string state = cell("state").text;
        if (const auto known = parse_enum<apply::ConnectorState>(state); known && apply::is_failing(*known))
            connector.error = state + ": " + cell("error").text;
        if (kind == Consumer::Kind::source) connector.fills = {connector.relation};
        connector.connection = cell("connection").text;
        connector.dead_letters = cell("dead_letters").integer;
        connector.missed = cell("missed").integer;
        connector.errors = cell("errors").integer;
        connector.held_bytes = cell("held_bytes").integer;
        connector.held_ms = cell("held_ms").integer;
        connector.held_limit = cell("held_limit").integer;
        connector.is_paused = parse_enum<apply::ConnectorState>(state) == apply::ConnectorState::paused;
        connector.slot_bytes = cell("slot_bytes").integer;
        connector.slot_limit = cell("slot_limit").integer;
        consumers.push_back(std::move(connector));
    }
}

// A source fails if one of its tables is stopped, or has values that its mirror could not keep.
void add_source_tables(const query::ServerTable& table, std::vector<Consumer>& consumers) {
    for (const std::vector<query::OwnedValue>& row : table.rows()) {
        const auto cell = [&](const char* name) { return cell_of(table, row, name); };
        const auto source = std::ranges::find_if(consumers, [&](const Consumer& one) {
            return one.kind == Consumer::Kind::source && one.name == cell("source").text;
        });
        if (source == consumers.end()) continue;
        source->fills.push_back(cell("relation").text);
        if (!source->error.empty()) continue;
        if (parse_enum<apply::MirrorState>(cell("state").text) == apply::MirrorState::stopped)
            source->error = concat("stopped for ", cell("target").text, ": ", cell("error").text);
        else if (cell("refused").integer > 0)
            source->error = concat("changing or leaving out values of ", cell("target").text,
                                   " that do not fit. See sys.source_errors");
    }
}

void add_source_topics(const query::ServerTable& table, std::vector<Consumer>& consumers) {
    for (const std::vector<query::OwnedValue>& row : table.rows()) {
        const auto cell = [&](const char* name) { return cell_of(table, row, name).text; };
        const bool is_stopped = parse_enum<apply::MirrorState>(cell("state")) == apply::MirrorState::stopped;
        for (Consumer& one : consumers) {
            if (one.kind != Consumer::Kind::source || one.name != cell("source")) continue;
            one.fills.push_back(cell("topic"));
            if (is_stopped && one.error.empty()) one.error = concat("stopped for ", cell("topic"), ": ", cell("error"));
        }
    }
}

void add_all_connectors(const Parts& parts, const sql::StreamScope& scope, std::vector<Consumer>& consumers) {
    for (const query::ServerTable& table : parts.connector_tables) {
        if (table.name == "sys.sinks") add_connectors(table, Consumer::Kind::sink, scope, consumers);
        if (table.name == "sys.sources") add_connectors(table, Consumer::Kind::source, scope, consumers);
        if (table.name == "sys.source_tables") add_source_tables(table, consumers);
        if (table.name == "sys.source_topics") add_source_topics(table, consumers);
    }
}

std::map<std::string, std::string> connections_in_use(const Health& health, const apply::ObjectMap& objects) {
    std::map<std::string, std::string> users;
    for (const Consumer& one : health.consumers)
        users.emplace(one.connection, (one.kind == Consumer::Kind::sink ? "sink " : "source ") + one.name);
    for (const Definition& one : definitions_in(objects))
        users.emplace(one.said.connection, "alert " + one.said.name);
    users.emplace(health.reloadable.settings.to, "alerts.to");
    users.erase("");
    return users;
}

// Sums a counter for each value of `label`. Without a label, the only key is this node's name.
std::map<std::string, double> counter_totals(const Parts& parts, const char* metric, const char* label = nullptr) {
    std::map<std::string, double> totals;
    for (const obs::Metrics::Sample& one : parts.metrics.read(metric).samples)
        if (one.value > 0) totals[label != nullptr ? one.labels.at(label) : parts.node] += one.value;
    return totals;
}

Health::Cleanup read_cleanup(const obs::Metrics& metrics) {
    const obs::Metrics::Reading step = metrics.read("weir_cleanup_step_seconds");
    if (step.samples.empty()) return {};
    return {step.samples[0].labels.at("step"), 1000 * step.value, metrics.read("weir_cleanup_needed_bytes").value,
            metrics.read("weir_deletion_pending").value > 0};
}

std::map<std::string, std::string> exposed_streams(const apply::Definitions& present,
                                                   const std::vector<auth::ApiKey>& public_keys) {
    std::map<std::string, std::string> exposed;
    if (public_keys.empty()) return exposed;
    for (const auto& one : present.streams) {
        const record::Stream& stream = *one.value;
        const auto key =
            std::ranges::find_if(public_keys, [&](const auth::ApiKey& each) { return each.streams.has(stream.name); });
        const apply::ViewPtr flow = present.flow(stream.name);
        if (key == public_keys.end() || (flow != nullptr && !stream.is_table())) continue;
        std::vector<std::string> risks{
            catalog::growing_views_warning(present, stream),
            catalog::grows_without_limit(stream) ? catalog::unlimited_growth_text(stream.name) : ""};
        std::erase(risks, "");
        if (!risks.empty())
            exposed[stream.name] = concat("Anybody can write to ", stream.name, " with the public key ", key->name,
                                          ", and ", join_with(risks, ". Also, "), '.');
    }
    return exposed;
}

// Token secrets are compared among the nodes of all shards.
void add_token_warnings(const cluster::Shards& shards, std::vector<cluster::NodeState>& nodes) {
    for (const cluster::ShardState& shard : cluster::with_token_secret_warnings(*shards.states()))
        for (const cluster::NodeState& warned : shard.cluster.nodes)
            if (const auto own = std::ranges::find(nodes, warned.name, &cluster::NodeState::name); own != nodes.end())
                own->warning = warned.warning;
}

std::set<std::string> copying_mirrors(const Parts& parts) {
    std::set<std::string> names;
    for (const query::ServerTable& table : parts.connector_tables) {
        if (table.name != "sys.source_tables") continue;
        for (const std::vector<query::OwnedValue>& row : table.rows())
            if (parse_enum<apply::MirrorState>(cell_of(table, row, "state").text) == apply::MirrorState::copying)
                names.insert(cell_of(table, row, "relation").text);
    }
    return names;
}

// A new type in a mirror comes from a migration, so there is no sender to check.
void drop_changes_of_mirrors(const query::ServerTable& table, const catalog::CatalogSnapshot& present,
                             std::vector<TypeChange>& changes) {
    if (changes.empty()) return;
    for (const std::vector<query::OwnedValue>& row : table.rows()) {
        const record::StreamPtr mirror = present.stream(cell_of(table, row, "relation").text);
        if (mirror != nullptr && mirror->is_table())
            std::erase_if(changes, [&mirror](const TypeChange& change) { return change.stream == mirror->name; });
    }
}

// Nobody else would report the nodes of a shard that is down altogether.
std::vector<cluster::ClusterState> leaderless_shards(const cluster::Shards* shards) {
    std::vector<cluster::ClusterState> found;
    if (shards == nullptr || !shards->is_sharded()) return found;
    const auto states = shards->states();
    for (const cluster::ShardState& other : *states) {
        if (other.id == shards->own() || other.state == cluster::Availability::forming) continue;
        if (other.cluster.leader.empty())
            found.push_back(other.cluster);
        else if (other.id.value < shards->own().value)
            return {};
    }
    return found;
}

}  // namespace

void Health::add(Counts next) {
    std::erase_if(activity, [&next](const auto& item) { return !next.streams.contains(item.first); });
    for (const auto& [id, stream] : next.streams) {
        Activity& run = activity[id];
        const std::int64_t gap_ms = stream.last_event_ms - run.last_ms;
        if (gap_ms > reloadable.settings.silent_after_ms)
            run = {stream.last_event_ms, stream.last_event_ms, 0};
        else
            run = {run.first_ms, stream.last_event_ms, std::max(run.longest_gap_ms, gap_ms)};
    }
    counts.push_back(std::move(next));
    if (counts.size() > rate_checks + 1) counts.pop_front();
}

void Tally::add(std::map<std::string, double> next) {
    totals.push_front(std::move(next));
    if (totals.size() > tally_checks + 1) totals.pop_back();
}

double Tally::rise(const std::string& object, std::size_t from_checks_ago, std::size_t to_checks_ago) const {
    const auto total = [&](std::size_t checks_ago) {
        const auto& then = totals[std::min(checks_ago, totals.size() - 1)];
        const auto at = then.find(object);
        return at == then.end() ? 0 : at->second;
    };
    return total(to_checks_ago) - total(from_checks_ago);
}

Health current_health(const Parts& parts, const sql::StreamScope& scope) {
    const auto all = parts.statements.catalog.snapshot(), visible = catalog::within(all, scope);
    Health health;
    Counts& counts = health.counts.emplace_back();
    for (const auto& [name, flow] : visible->views)
        counts.views[static_cast<std::int64_t>(flow->id.packed())] = {flow->name, flow->state};
    health.failed_refreshes = failed_refreshes_in(*all);
    std::erase_if(health.failed_refreshes, [&visible](const auto& item) { return !visible->flow(item.first); });
    add_all_connectors(parts, scope, health.consumers);
    if (scope.is_limited()) return health;
    health.cluster = parts.cluster();
    health.leaderless = leaderless_shards(parts.statements.shards);
    if (apply::is_held(*all->objects)) health.held = parts.own_shard.id();
    return health;
}

void read_node_health(const Parts& parts, Health& health) {
    Clock& clock = parts.statements.clock;
    const std::int64_t monotonic_ms = clock.monotonic_us() / 1000;
    health.now_ms = clock.wall_ms();
    health.node = parts.node;
    health.reloadable = parts.reloadable();
    if (parts.own_shard.id() != ShardId()) health.reloadable.expiring_keys.clear();  // shard 0 reports them
    health.cluster = parts.cluster();
    if (parts.statements.shards != nullptr) add_token_warnings(*parts.statements.shards, health.cluster.nodes);
    health.leaderless = leaderless_shards(parts.statements.shards);
    if (const auto free_bytes = parts.disk.free_bytes(parts.own_shard.data_dir())) {
        health.free_bytes.emplace_back(monotonic_ms, static_cast<double>(free_bytes.value()));
        health.logged_bytes.push_back(static_cast<double>(parts.logged_bytes()));
    }
    if (health.free_bytes.size() > trend_checks + 1) {
        health.free_bytes.pop_front();
        health.logged_bytes.pop_front();
    }
    health.http2_refusals.push_back(parts.metrics.read("weir_http_refused_total", {{"reason", "http2"}}).value);
    if (health.http2_refusals.size() > trend_checks + 1) health.http2_refusals.pop_front();
    health.elections.add({{"leader", static_cast<double>(health.cluster.election_count)}});
    const double without_memory = parts.metrics.read("weir_http_refused_total", {{"reason", "body_memory"}}).value;
    health.overloads.add({{parts.node, parts.metrics.read("weir_ingest_overloaded_total").value + without_memory}});
    health.refused_keys.add(counter_totals(parts, "weir_auth_failures_total"));
    health.throttled_keys.add(counter_totals(parts, "weir_key_throttled_total", "key"));
    health.dropped_syslog.add(counter_totals(parts, "weir_tcp_dropped_total", "listener"));
    health.archive_gaps.add(counter_totals(parts, "weir_archive_gaps_total"));
    health.slowed_requests.add({{parts.node, parts.metrics.read("weir_delayed_acknowledgements_total").value +
                                                 parts.metrics.read("weir_held_requests_total").value}});
    health.cleanup = read_cleanup(parts.metrics);
    auto& unapplied = health.unapplied;
    if (unapplied.size() < unapplied_max) unapplied.emplace_back(monotonic_ms, parts.own_shard.committed());
    while (!unapplied.empty() && unapplied.front().second <= parts.own_shard.visible())
        unapplied.pop_front();
    health.query_lag_ms = unapplied.empty() ? 0 : monotonic_ms - unapplied.front().first;
}

Status read_shard_health(const Parts& parts, bool leads, Health& health) {
    if (health.reloadable.settings.silent_after_ms < short_silence_ms) parts.own_shard.hurry();
    const auto reader =
        TRY(store::Reader::open(parts.own_shard.data_dir() + "/view.db", [] { return std::int64_t{0}; }));
    TRY(reader->begin_snapshot());
    TRY(read_waits(*reader, *parts.statements.catalog.snapshot(), health));
    health.failed_refreshes = failed_refreshes_in(*parts.statements.catalog.snapshot());
    health.add(TRY(read_counts(*reader, health.now_ms)));
    health.limits.add(health.now_ms,
                      TRY(read_flow_limits(*reader, *parts.statements.catalog.snapshot(), copying_mirrors(parts))));
    health.largest.clear();
    const std::vector<query::StorageUse> largest =
        TRY(query::largest_objects(*reader, parts.own_shard.data_dir(), measured_objects_max));
    for (const query::StorageUse& one : largest)
        if (one.bytes > 0 && health.largest.size() < named_objects_max)
            health.largest.emplace_back(concat(one.kind, ' ', one.name), static_cast<double>(one.bytes));
    forecast_disk(parts, *reader, health);
    health.heavy_flow = TRY(query::read_heavy_flow(*reader, health.now_ms));
    health.consumers.clear();
    health.old_transactions.clear();
    health.log_ahead_ms = leads ? parts.own_shard.append_clock_ms() - parts.statements.clock.wall_ms() : 0;
    if (!leads) return {};
    health.type_changes = TRY(read_type_changes(*reader, health.now_ms, health.reloadable.settings.every_ms));
    TRY(add_groups(parts, *reader, health.now_ms, health.consumers));
    TRY(reader->query_internal(
        "SELECT name, ?1 - started_at AS age FROM main._transactions WHERE is_unfinished = 1 AND age >= ?2",
        [&health](const Row& row) { health.old_transactions.emplace(row[0].text, row[1].integer); },
        {store::Value::of(parts.own_shard.append_clock_ms()), store::Value::of(old_transaction_ms)}));
    const auto present = parts.statements.catalog.snapshot();
    health.shortened = TRY(read_shortened(*reader, *present, parts.own_shard.append_clock_ms()));
    TRY(read_disk_use(parts, *reader, health));
    reader->end_snapshot();
    add_all_connectors(parts, {}, health.consumers);
    TRY(reader->begin_snapshot());
    TRY(measure_against_disk(parts, *reader, largest, health));
    reader->end_snapshot();
    health.incomplete = incomplete_relations(*parts.statements.catalog.health());
    health.exposed_streams = exposed_streams(*present, health.reloadable.public_keys);
    health.closed_relations.clear();
    for (const auto& named :
         apply::objects_of(*present->objects, *apply::find_catalog_kind(apply::customer_access_kind_name)))
        if (const auto access = apply::CustomerAccess::of(named.second->body); access.defies_clause)
            health.closed_relations[access.relation] = access.why;
    health.used_connections = connections_in_use(health, *present->objects);
    for (const query::ServerTable& table : parts.connector_tables)
        if (table.name == "sys.source_tables") drop_changes_of_mirrors(table, *present, health.type_changes);
    return {};
}

}  // namespace weir::alert

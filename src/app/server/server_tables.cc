#include "server/server_tables.h"

#include "base/json.h"
#include "base/number_text.h"
#include "base/text.h"
#include "definitions/archive_objects.h"
#include "definitions/erased_keys.h"
#include "definitions/tables.h"
#include "login/stored.h"
#include "query/storage_use.h"
#include "query/stored_tables.h"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

namespace weir::server {
namespace {

using query::text_or_null;
using Rows = query::OwnedRows;

query::OwnedValue text_value(std::string value) {
    return {store::ValueType::text, 0, 0, std::move(value)};
}

query::OwnedValue number_value(std::int64_t value, bool is_known = true) {
    return is_known ? query::number_or_null(value) : query::OwnedValue();
}

// SQL has no NaN: a value that is not known is NULL.
query::OwnedValue real_value(double value) {
    return std::isnan(value) ? query::OwnedValue() : query::OwnedValue{store::ValueType::real, 0, value, {}};
}

}  // namespace

query::ServerTable config_table(std::function<std::vector<EffectiveSetting>()> effective) {
    const auto rows_now = [effective = std::move(effective)] {
        Rows rows;
        for (const EffectiveSetting& setting : effective()) {
            const auto known = setting_records();
            const auto record = std::ranges::find(known, setting.name, setting_name);
            const bool is_known = record != known.end();
            rows.push_back({text_value(setting.name), text_value(setting.value),
                            text_value(origin_name(setting.origin)), text_or_null(setting.source),
                            is_known ? text_value(record->default_text) : query::OwnedValue(),
                            is_known ? text_value(record->help) : query::OwnedValue()});
        }
        return rows;
    };
    return {"sys.config", query::RowsFrom::this_node,
            query::typed_columns("key TEXT, value TEXT, origin TEXT, source TEXT, default_value TEXT, about TEXT"),
            rows_now};
}

query::ServerTable keys_table(std::function<std::shared_ptr<const login::InForce>()> in_force) {
    const auto rows_now = [in_force = std::move(in_force)] {
        const auto unless_zero = [](auto number) {
            return number_value(static_cast<std::int64_t>(number), number != 0);
        };
        const auto now = in_force();
        Rows rows;
        for (const login::Listed& one : now->listed) {
            const auth::ApiKey& key = one.key;
            rows.push_back({text_value(key.name),
                            text_value(one.as_public ? std::string(auth::public_role) : auth::role_name(key.role)),
                            text_or_null(key.streams.text(",")),
                            text_or_null(key.groups.text(",")),
                            unless_zero(key.limit.events_per_second),
                            unless_zero(key.limit.bytes_per_second),
                            text_value(one.origin),
                            text_value(one.state_text()),
                            text_or_null(one.user),
                            unless_zero(one.created_at_ms),
                            unless_zero(one.expires_at_ms),
                            number_value(one.logins),
                            text_or_null(one.made_by),
                            number_value(key.scram.empty() ? 0 : 1),
                            text_or_null(one.as_public ? join_with(one.as_public->origins, ",") : ""),
                            unless_zero(one.as_public ? one.as_public->per_address : 0),
                            number_value(key.is_strict ? 1 : 0),
                            number_value(key.is_careful ? 1 : 0),
                            number_value(key.reads_all_customers || key.role == auth::Role::admin ? 1 : 0),
                            number_value(key.is_per_customer ? 1 : 0)});
        }
        return rows;
    };
    return {"sys.keys",
            query::RowsFrom::this_node,
            query::typed_columns(
                "name TEXT, role TEXT, streams TEXT, groups TEXT, events_per_second INTEGER, bytes_per_second INTEGER, "
                "origin TEXT, state TEXT, user_name TEXT, created_at TIMESTAMP, expires_at TIMESTAMP, logins INTEGER, "
                "made_by TEXT, scram BOOLEAN, origins TEXT, per_address INTEGER, strict BOOLEAN, careful BOOLEAN, "
                "all_customers BOOLEAN, per_customer BOOLEAN"),
            rows_now,
            {},
            true};
}

query::ServerTable nodes_table(cluster::ReadShards shards) {
    return {"sys.nodes", query::RowsFrom::this_node,
            query::typed_columns(
                "name TEXT, address TEXT, role TEXT, version TEXT, started_at TIMESTAMP, applied "
                "INTEGER, problem TEXT, lag_entries INTEGER, lag_ms INTEGER, voter BOOLEAN, format "
                "INTEGER, format_max INTEGER, shard INTEGER, sqlite TEXT, scrubbing BOOLEAN, "
                "scrubbed_at TIMESTAMP, damaged_files INTEGER, healed_files INTEGER, damage TEXT, warning TEXT"),
            [shards = std::move(shards)] {
                std::vector<cluster::NodeState> nodes;
                for (const cluster::ShardState& shard : shards())
                    nodes.insert(nodes.end(), shard.cluster.nodes.begin(), shard.cluster.nodes.end());
                Rows rows;
                for (const cluster::NodeState& node : nodes) {
                    const bool is_known = node.started_at_ms > 0;
                    rows.push_back({text_value(node.name),
                                    text_value(node.address),
                                    text_value(enum_name(node.role)),
                                    text_value(node.version),
                                    number_value(node.started_at_ms, is_known),
                                    number_value(static_cast<std::int64_t>(node.applied)),
                                    text_or_null(node.problem),
                                    number_value(static_cast<std::int64_t>(node.lag_entries)),
                                    number_value(node.lag_ms, node.lag_ms >= 0),
                                    number_value(node.is_voter ? 1 : 0),
                                    number_value(static_cast<std::int64_t>(node.format), is_known),
                                    number_value(static_cast<std::int64_t>(node.format_max), is_known),
                                    number_value(node.shard.value),
                                    text_or_null(node.sqlite),
                                    number_value(node.scrub.is_running ? 1 : 0),
                                    number_value(node.scrub.finished_at_ms, node.scrub.finished_at_ms > 0),
                                    number_value(node.scrub.damaged_files),
                                    number_value(node.scrub.healed_files),
                                    text_or_null(node.scrub.damage),
                                    text_or_null(node.warning)});
                }
                return rows;
            }};
}

query::ServerTable shards_table(cluster::ReadShards shards) {
    return {
        "sys.shards", query::RowsFrom::this_node,
        query::typed_columns("shard INTEGER, state TEXT, leader TEXT, nodes INTEGER, nodes_up INTEGER, spare_voters "
                             "INTEGER, streams INTEGER, views INTEGER, problem TEXT"),
        [shards = std::move(shards)] {
            Rows rows;
            for (const cluster::ShardState& shard : shards()) {
                const auto& nodes = shard.cluster.nodes;
                const std::int64_t up =
                    std::ssize(nodes) - std::ranges::count(nodes, cluster::NodeRole::away, &cluster::NodeState::role);
                rows.push_back({number_value(shard.id.value), text_or_null(enum_name(shard.state)),
                                text_or_null(shard.cluster.leader), number_value(std::ssize(nodes)), number_value(up),
                                number_value(shard.cluster.spare_voters), number_value(shard.streams, up > 0),
                                number_value(shard.views, up > 0), text_or_null(shard.problem)});
            }
            return rows;
        }};
}

query::ServerTable deletions_table(std::function<std::shared_ptr<const apply::ObjectMap>()> objects,
                                   cluster::ReadState state) {
    query::ServerTable table{
        "sys.deletions", query::RowsFrom::every_shard,
        query::typed_columns("id TEXT, time TIMESTAMP, key TEXT, relation TEXT, statement TEXT, deleted INTEGER, "
                             "node TEXT, done BOOLEAN, to_do TEXT"),
        [objects = std::move(objects), state = std::move(state)] {
            const auto all = objects();
            const std::vector<cluster::NodeState> nodes = state().nodes;
            Rows rows;
            for (const auto& [name, record] :
                 apply::objects_of(*all, *apply::find_catalog_kind(apply::deletion_kind_name))) {
                const auto index = leading_number<std::uint64_t>(name);
                const auto round = leading_number<std::uint64_t>(record->body[5]);
                for (const cluster::NodeState& node : nodes) {
                    const bool is_done = node.scrub.erased >= std::max(index, round);
                    const std::string to_do = is_done ? ""
                                              : round == std::uint64_t{apply::open_round_idx}
                                                  ? "wait until the flows that read the table are built"
                                                  : node.erasure_left();
                    rows.push_back({text_value(concat(node.shard.value, ':', index)),
                                    number_value(record->created_at_ms), text_or_null(record->body[0]),
                                    text_value(record->body[1]), text_value(record->body[2]),
                                    number_value(leading_number<std::int64_t>(record->body[3])), text_value(node.name),
                                    number_value(is_done ? 1 : 0), text_or_null(to_do)});
                }
            }
            return rows;
        }};
    // A flow with a name in the scope may read other streams, so a limited key sees only how far the nodes are.
    table.rows_within = [all = table.rows](const sql::StreamScope& scope) {
        constexpr std::size_t key = 2, relation = 3, statement = 4, deleted = 5;
        Rows rows = all();
        if (!scope.is_limited()) return rows;
        std::erase_if(rows, [&](const std::vector<query::OwnedValue>& row) { return !scope.has(row[relation].text); });
        for (auto& row : rows)
            row[key] = row[statement] = row[deleted] = text_or_null("");
        return rows;
    };
    return table;
}

query::ServerTable storage_table(std::string shard_dir, std::string data_dir) {
    const auto read = [shard_dir = std::move(shard_dir), data_dir = std::move(data_dir)]() -> Result<Rows> {
        const auto reader = TRY(store::Reader::open(shard_dir + "/view.db", [] { return std::int64_t{0}; }));
        TRY(reader->begin_snapshot());
        const std::vector<query::StorageUse> all = TRY(query::all_storage(*reader, shard_dir, data_dir));
        Rows rows;
        for (const query::StorageUse& one : all)
            rows.push_back({text_value(one.name), text_value(one.kind), number_value(one.bytes)});
        return rows;
    };
    // If view.db cannot be read, the query's worker fails too, and says why.
    return {"sys.storage", query::RowsFrom::this_node, query::typed_columns("name TEXT, kind TEXT, bytes INTEGER"),
            [read] {
                Result<Rows> rows = read();
                return rows ? std::move(rows).value() : Rows();
            }};
}

query::ServerTable metrics_table(const obs::Metrics& metrics) {
    return {"sys.metrics", query::RowsFrom::this_node, query::typed_columns("name TEXT, labels JSON, value REAL"),
            [&metrics] {
                Rows rows;
                for (const obs::Metrics::Line& line : metrics.lines())
                    rows.push_back(
                        {text_value(line.name), text_value(json_text(Json(line.labels))), real_value(line.value)});
                return rows;
            }};
}

query::ServerTable history_table(const obs::History& history, Clock& clock, const HistorySpan& span) {
    query::ServerTable table{span.table, query::RowsFrom::this_node, {{"time", "TIMESTAMP"}}, {}};
    obs::History::Query all;
    for (const obs::SeriesSpec& series : history.series()) {
        all.series.push_back(table.columns.size() - 1);
        table.columns.emplace_back(series.name, "REAL");
    }
    all.step_ms = span.step_ms;
    table.rows = [&history, &clock, all, past_ms = span.past_ms] {
        obs::History::Query asked = all;
        asked.to_ms = clock.wall_ms();
        asked.from_ms = std::max<std::int64_t>(asked.to_ms - past_ms, 0);
        Rows rows;
        const auto past = history.read(asked);
        if (!past) return rows;
        const auto& values = past.value().values;
        for (std::size_t step = 0; !values.empty() && step < values[0].size(); ++step) {
            const auto is_known = [step](const std::vector<float>& series) { return !std::isnan(series[step]); };
            if (std::ranges::none_of(values, is_known)) continue;  // before the node's start
            const std::int64_t at_ms = past.value().from_ms + static_cast<std::int64_t>(step) * asked.step_ms;
            auto& row = rows.emplace_back();
            row.push_back({store::ValueType::integer, at_ms, 0, {}});
            for (const std::vector<float>& series : values)
                row.push_back(real_value(static_cast<double>(series[step])));
        }
        return rows;
    };
    return table;
}

query::ServerTable list_table(const std::vector<query::ServerTable>& others) {
    Rows rows{{text_value("sys.tables")}, {text_value(std::string(query::QueryLog::table_name))}};
    for (const query::StoredTable& table : query::stored_tables())
        rows.push_back({text_value(table.name)});
    for (const query::ServerTable& table : others)
        rows.push_back({text_value(table.name)});
    std::ranges::sort(rows, {}, [](const auto& row) { return row[0].text; });
    return {"sys.tables",
            query::RowsFrom::this_node,
            {{"name", "TEXT"}},
            [rows] { return rows; },
            [rows](const sql::StreamScope&) { return rows; }};
}

query::ServerTable archive_table(std::function<std::shared_ptr<const apply::ObjectMap>()> objects,
                                 cluster::ReadState cluster, ShardId shard) {
    using ArchivePhase = shard::ArchiveState::Phase;
    const auto rows_now = [objects = std::move(objects), cluster = std::move(cluster), id = shard] {
        const auto present = objects();
        const auto history = apply::archive_history(*present);
        const auto reported = cluster().archive;
        shard::ArchiveState state = reported.value_or(shard::ArchiveState());
        if (!reported && history) state = {.phase = ArchivePhase::retrying, .error = "the shard has no leader"};
        if (state.phase == ArchivePhase::held) state = {ArchivePhase::starting};  // a report outlasts the hold
        if (apply::is_held(*present)) state = {ArchivePhase::held};
        const bool is_off = state.phase == ArchivePhase::off && state.error.empty();  // on all nodes
        const bool has_lag = reported && !is_off && state.phase != ArchivePhase::held;
        return Rows{{number_value(id.value), text_or_null(history && !is_off ? history->id : ""),
                     text_value(state.phase_name()), number_value(state.lag_ms, has_lag), text_or_null(state.error)}};
    };
    return {"sys.archive",
            query::RowsFrom::every_shard,
            query::typed_columns("shard INTEGER, history TEXT, state TEXT, lag_ms INTEGER, error TEXT"),
            rows_now,
            {},
            true};
}

}  // namespace weir::server

#include "server/server_tables.h"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

namespace weir::server {
namespace {

using Rows = std::vector<std::vector<query::OwnedValue>>;

query::OwnedValue text_value(std::string value) {
    return {store::ValueType::text, 0, 0, std::move(value)};
}

// SQL has no NaN: a value that is not known is NULL.
query::OwnedValue real_value(double value) {
    return std::isnan(value) ? query::OwnedValue() : query::OwnedValue{store::ValueType::real, 0, value, {}};
}

}  // namespace

query::ServerTable config_table(std::function<std::vector<EffectiveSetting>()> effective) {
    return {"sys.config",
            {{"key", "TEXT"},
             {"value", "TEXT"},
             {"origin", "TEXT"},
             {"source", "TEXT"},
             {"default_value", "TEXT"},
             {"about", "TEXT"}},
            [effective = std::move(effective)] {
                Rows rows;
                for (const EffectiveSetting& setting : effective()) {
                    const auto known = setting_records();
                    const auto record = std::ranges::find(known, setting.name, setting_name);
                    const bool is_known = record != known.end();
                    rows.push_back({text_value(setting.name), text_value(setting.value),
                                    text_value(origin_name(setting.origin)),
                                    setting.source.empty() ? query::OwnedValue() : text_value(setting.source),
                                    is_known ? text_value(record->default_text) : query::OwnedValue(),
                                    is_known ? text_value(record->help) : query::OwnedValue()});
                }
                return rows;
            }};
}

query::ServerTable nodes_table(cluster::ReadShards shards) {
    return {"sys.nodes",
            {{"name", "TEXT"},
             {"address", "TEXT"},
             {"role", "TEXT"},
             {"version", "TEXT"},
             {"started_at", "TIMESTAMP"},
             {"applied", "INTEGER"},
             {"problem", "TEXT"},
             {"lag_entries", "INTEGER"},
             {"lag_ms", "INTEGER"},
             {"voter", "BOOLEAN"},
             {"format", "INTEGER"},
             {"format_max", "INTEGER"},
             {"shard", "INTEGER"},
             {"sqlite", "TEXT"}},
            [shards = std::move(shards)] {
                std::vector<cluster::NodeState> nodes;
                for (const cluster::ShardState& shard : shards())
                    nodes.insert(nodes.end(), shard.cluster.nodes.begin(), shard.cluster.nodes.end());
                Rows rows;
                for (const cluster::NodeState& node : nodes) {
                    const auto number = [](std::int64_t value) {
                        return query::OwnedValue{store::ValueType::integer, value, 0, {}};
                    };
                    const bool is_known = node.started_at_ms > 0;
                    const auto format = [&](Format value) {
                        return is_known ? number(static_cast<std::int64_t>(value)) : query::OwnedValue();
                    };
                    rows.push_back(
                        {text_value(node.name), text_value(node.address), text_value(node.role),
                         text_value(node.version), is_known ? number(node.started_at_ms) : query::OwnedValue(),
                         number(static_cast<std::int64_t>(node.applied)),
                         node.problem.empty() ? query::OwnedValue() : text_value(node.problem),
                         number(static_cast<std::int64_t>(node.lag_entries)),
                         node.lag_ms < 0 ? query::OwnedValue() : number(node.lag_ms), number(node.is_voter ? 1 : 0),
                         format(node.format), format(node.format_max), number(node.shard.value),
                         node.sqlite.empty() ? query::OwnedValue() : text_value(node.sqlite)});
                }
                return rows;
            }};
}

query::ServerTable shards_table(cluster::ReadShards shards) {
    return {"sys.shards",
            {{"shard", "INTEGER"},
             {"state", "TEXT"},
             {"leader", "TEXT"},
             {"nodes", "INTEGER"},
             {"nodes_up", "INTEGER"},
             {"spare_voters", "INTEGER"},
             {"streams", "INTEGER"},
             {"views", "INTEGER"},
             {"problem", "TEXT"}},
            [shards = std::move(shards)] {
                const auto number = [](std::int64_t value, bool is_known = true) {
                    return is_known ? query::OwnedValue{store::ValueType::integer, value, 0, {}} : query::OwnedValue();
                };
                const auto text = [](const std::string& said) {
                    return said.empty() ? query::OwnedValue() : text_value(said);
                };
                Rows rows;
                for (const cluster::ShardState& shard : shards()) {
                    const auto& nodes = shard.cluster.nodes;
                    const std::int64_t up =
                        std::ssize(nodes) - std::ranges::count(nodes, "away", &cluster::NodeState::role);
                    rows.push_back({number(shard.id.value), text(shard.state), text(shard.cluster.leader),
                                    number(std::ssize(nodes)), number(up), number(shard.cluster.spare_voters),
                                    number(shard.streams, up > 0), number(shard.views, up > 0), text(shard.problem)});
                }
                return rows;
            }};
}

query::ServerTable metrics_table(const obs::Metrics& metrics) {
    return {"sys.metrics", {{"name", "TEXT"}, {"labels", "JSON"}, {"value", "REAL"}}, [&metrics] {
                Rows rows;
                for (const obs::Metrics::Line& line : metrics.lines())
                    rows.push_back({text_value(line.name), text_value(nlohmann::json(line.labels).dump()),
                                    real_value(line.value)});
                return rows;
            }};
}

query::ServerTable history_table(const obs::History& history, Clock& clock, const HistorySpan& span) {
    query::ServerTable table{span.table, {{"time", "TIMESTAMP"}}, {}};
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

}  // namespace weir::server

#include "server/server_tables.h"

#include "os/clock.h"
#include "support/sim_clock.h"

#include <catch2/catch_test_macros.hpp>

#include <cmath>
#include <string>

using namespace weir;
using namespace weir::server;

namespace {

std::string shown(const query::ServerTable& table) {
    std::string all;
    for (const auto& row : table.rows()) {
        for (const query::OwnedValue& value : row) {
            switch (value.type) {
                case store::ValueType::null:
                    all += "NULL|";
                    break;
                case store::ValueType::integer:
                    all += std::to_string(value.integer) + "|";
                    break;
                case store::ValueType::real:
                    all += std::to_string(value.real).substr(0, 4) + "|";
                    break;
                case store::ValueType::text:
                case store::ValueType::blob:
                    all += value.text + "|";
                    break;
            }
        }
        all += "\n";
        CHECK(row.size() == table.columns.size());
    }
    return all;
}

}  // namespace

TEST_CASE("sys.config has every setting with where it came from") {
    LoadedSettings loaded;
    loaded.effective.push_back({"node.id", "n7", Origin::flag, "--node-id"});
    loaded.effective.push_back({"streams.undeclared", "allow", Origin::built_in});
    CHECK(shown(config_table([&] { return loaded.effective; })) ==
          "node.id|n7|flag|--node-id|n1|name of this node|\n"
          "streams.undeclared|allow|default|NULL|allow|whether the first event for an unknown stream creates it|\n");
}

TEST_CASE("sys.nodes has the nodes as this one sees them now") {
    cluster::ShardState shard{ShardId(), cluster::Availability::ready};
    cluster::ClusterState& state = shard.cluster;
    state.nodes.push_back({"n1", "", cluster::NodeRole::leader, "0.1", 7, 0, 0, 0, 1'431'857'104'000});
    const query::ServerTable table = nodes_table([&] { return std::vector{shard}; });
    state.nodes[0].address = "127.0.0.1:8080";
    state.nodes[0].sqlite = "3.40.1";
    state.nodes.push_back({"n2", "", cluster::NodeRole::away, "", 0, 7, -1, -1, 0, false, "connection refused"});
    const std::string newest = std::to_string(static_cast<int>(format_newest));
    CHECK(shown(table) == "n1|127.0.0.1:8080|leader|0.1|1431857104000|7|NULL|0|0|1|" + newest + "|" + newest +
                              "|0|3.40.1|0|NULL|0|0|NULL|NULL|\n"
                              "n2||away||NULL|0|connection refused|7|NULL|0|NULL|NULL|0|NULL|0|NULL|0|0|NULL|NULL|\n");
    CHECK(shown(shards_table([&] { return std::vector{shard}; })) == "0|ready|NULL|2|1|0|0|0|NULL|\n");
}

TEST_CASE("sys.metrics has the values of the moment") {
    obs::Metrics metrics;
    const obs::Counter counter = metrics.counter("weir_events_total", "e", {{"stream", "a\"b"}, {"what", "x"}});
    metrics.gauge("weir_unknown", "u").set(std::nan(""));
    const query::ServerTable table = metrics_table(metrics);
    counter.add(3);
    CHECK(shown(table) == "weir_events_total|{\"stream\":\"a\\\"b\",\"what\":\"x\"}|3.00|\nweir_unknown|{}|NULL|\n");
}

TEST_CASE("sys.history has the last hour in steps of ten seconds, sys.history_day the day in steps of five minutes") {
    obs::Metrics metrics;
    const obs::Gauge depth = metrics.gauge("weir_depth", "d");
    obs::History history(metrics, {{"depth", "bytes", "", obs::SeriesKind::gauge, "weir_depth"},
                                   {"absent", "", "", obs::SeriesKind::gauge, "weir_no_such_thing"}});
    os::SimClock clock;
    const query::ServerTable table = history_table(history, clock, last_hour);
    CHECK(table.columns == query::TableColumns{{"time", "TIMESTAMP"}, {"depth", "REAL"}, {"absent", "REAL"}});
    CHECK(shown(table).empty());
    for (int second = 0; second < 4'000; ++second) {
        depth.set(second / 10 + 1000);
        history.sample(clock.wall_ms(), clock.monotonic_us());
        clock.advance_ms(1000);
        if (second == 14) CHECK(shown(table) == "1700000000000|1000|NULL|\n1700000010000|1001|NULL|\n");
    }
    const auto rows = table.rows();
    CHECK(rows.size() == 360);
    CHECK(rows.back()[0].integer == clock.wall_ms() - 10'000);
    CHECK(rows.back()[1].real == 1399);

    const query::ServerTable day = history_table(history, clock, last_day);
    CHECK(day.name == "sys.history_day");
    CHECK(day.columns == table.columns);
    const auto of_day = day.rows();
    REQUIRE(of_day.size() == 14);  // 4,000 seconds
    CHECK(of_day[1][0].integer - of_day[0][0].integer == 300'000);
    CHECK(of_day.back()[0].integer == clock.wall_ms() - 300'000);
}

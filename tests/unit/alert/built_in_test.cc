#include "alert/detail/built_in.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace weir::alert {
namespace {

// "unknown", "ok", or the first finding's text.
std::string verdict(const char* name, const Health& health, const State& state = {}) {
    const Findings findings = find_built_in(name)->check(health, state);
    return !findings ? "unknown" : findings->empty() ? "ok" : findings->front().text;
}

// One stream, with what `at(i)` gives for check i, 10 s apart.
Health stream_history(std::int64_t checks, const std::function<Counts::Stream(std::int64_t)>& at) {
    Health health;
    for (std::int64_t i = 0; i < checks; ++i) {
        health.now_ms = 1'000'000'000 + i * 10'000;
        Counts counts;
        counts.streams[1] = at(i);
        health.add(std::move(counts));
    }
    return health;
}

TEST_CASE("overload must go on to alert, and one dropped message alerts for a while") {
    Health health;
    double total = 0;
    const auto pass = [&](int checks, double each) {
        for (int i = 0; i < checks; ++i)
            health.overloads.add({{"n1", total += each}});
        health.dropped_syslog = health.overloads;
        return std::pair(verdict("sys.overloaded", health) != "ok", verdict("sys.syslog_dropped", health) != "ok");
    };
    CHECK(pass(1, 1000) == std::pair(false, true));
    CHECK(pass(30, 0) == std::pair(false, false));
    CHECK(pass(100, 1) == std::pair(false, true));
    CHECK(pass(100, 2) == std::pair(true, true));
    CHECK(pass(6, 0) == std::pair(false, true));
}

TEST_CASE("each fault of a node has one condition") {
    const auto conditions = [](const std::function<void(cluster::NodeState&)>& harm) {
        Health health;
        health.used_connections["lake"] = "sink out";
        health.cluster.nodes.emplace_back().role = cluster::NodeRole::follower;
        harm(health.cluster.nodes[0]);
        std::string names;
        for (const char* name :
             {"sys.node_lag", "sys.node_problem", "sys.disk_full", "sys.disk_slow", "sys.connection_missing"})
            if (verdict(name, health) != "ok") names += name;
        return names;
    };
    CHECK(conditions([](auto& node) { node.disk = shard::DiskHealth::busy; }).empty());
    CHECK(conditions([](auto& node) { node.lag_ms = 61'000; }) == "sys.node_lag");
    CHECK(conditions([](auto& node) { node.warning = "its clock is wrong"; }) == "sys.node_problem");
    CHECK(conditions([](auto& node) { node.connections.emplace(); }) == "sys.connection_missing");
    CHECK(conditions([](auto& node) {
              node.problem = "its disk is full";
              node.is_disk_full = true;
          }) == "sys.disk_full");
}

TEST_CASE("a disk alerts by its trend, but not for one large file") {
    const auto disk = [](double gib_a_check, double gib_once, const State& state = {}) {
        Health health;
        for (int i = 0; i <= 30; ++i)
            health.free_bytes.emplace_back(i * 10'000, (1000 - i * gib_a_check - (i > 20 ? gib_once : 0)) * (1 << 30));
        return verdict("sys.disk_space", health, state);
    };
    CHECK(disk(0, 0) == "ok");
    CHECK(disk(-1, 0) == "ok");
    CHECK(disk(0, 500) == "ok");
    CHECK(disk(1, 0).find("will be full in 2 h 41 m") != std::string::npos);
    CHECK(disk(0.5, 0) == "ok");
    State firing;
    firing.instances["n1"] = {};
    CHECK(disk(0.5, 0, firing) != "ok");
    CHECK(disk(0.25, 0, firing) == "ok");
}

TEST_CASE("a disk that other programs fill alerts only shortly before it is full") {
    const auto disk = [](double used_mib_a_check, double logged_mib_a_check) {
        Health health;
        for (int i = 0; i <= 30; ++i) {
            health.free_bytes.emplace_back(i * 10'000, (73 * 1024 + (30 - i) * used_mib_a_check) * (1 << 20));
            health.logged_bytes.push_back(i * logged_mib_a_check * (1 << 20));
        }
        return verdict("sys.disk_space", health, {});
    };
    CHECK(disk(200, 1) == "ok");
    CHECK(disk(200, 100).find("will be full in 1 h") != std::string::npos);
    CHECK(disk(1000, 1).find("will be full in 12 m") != std::string::npos);
}

TEST_CASE("the archive alerts when it fails or is a minute behind") {
    const auto with = [](std::int64_t lag_ms, const char* error) {
        Health health;
        health.cluster.archive = {.lag_ms = lag_ms, .error = error};
        return verdict("sys.archive_failing", health);
    };
    CHECK(verdict("sys.archive_failing", Health()) == "ok");
    CHECK(with(59'999, "") == "ok");
    CHECK(with(60'000, "").starts_with("The archive is "));
    CHECK(with(0, "no bucket").starts_with("Uploads to the archive fail: no bucket."));
}

TEST_CASE("an old transaction alerts with its id") {
    Health health;
    CHECK(verdict("sys.transaction_open", health) == "ok");
    health.old_transactions["flink-1"] = old_transaction_ms;
    CHECK(verdict("sys.transaction_open", health).starts_with("The Kafka transaction flink-1 has been open for 15 m"));
}

TEST_CASE("another SQLite alerts, but not a node that does not report its version") {
    const auto beside = [](const char* sqlite) {
        Health health;
        health.node = "n1";
        health.cluster.nodes = {{"n1", "", cluster::NodeRole::leader, ""}, {"n2", "", cluster::NodeRole::follower, ""}};
        health.cluster.nodes[0].sqlite = "3.40.1";
        health.cluster.nodes[1].sqlite = sqlite;
        return verdict("sys.sqlite_version", health);
    };
    CHECK(beside("3.40.1") == "ok");
    CHECK(beside("") == "ok");
    CHECK(beside("3.46.1").starts_with("Node n2 has SQLite 3.46.1, and n1 has 3.40.1"));
}

TEST_CASE("a long-lived key alerts in the week before and after its expiry") {
    const auto on_day = [](std::int64_t today, std::int64_t last_day) {
        constexpr std::int64_t ms_per_day = 86'400'000;
        Health health;
        health.now_ms = today * ms_per_day;
        health.reloadable.expiring_keys = {{"shop", 0, last_day * ms_per_day}};
        return verdict("sys.key_expiry", health);
    };
    CHECK(on_day(82, 90) == "ok");
    CHECK(on_day(84, 90).starts_with("The API key shop expires at 1970-04-01"));
    CHECK(on_day(91, 90).starts_with("The API key shop expired at"));
    CHECK(on_day(98, 90) == "ok");
    CHECK(on_day(6, 7) == "ok");
}

TEST_CASE("dead letters need a count and a share, and a whole minute to compare with") {
    const auto dead = [](std::int64_t checks, std::int64_t received, std::int64_t rejected) {
        return verdict("sys.dead_letters", stream_history(checks, [=](std::int64_t i) {
                           return Counts::Stream{"s", i * received, 5000 + i * rejected};
                       }));
    };
    CHECK(dead(6, 100, 100) == "unknown");
    CHECK(dead(7, 1, 1) == "ok");
    CHECK(dead(7, 1000, 10) == "ok");
    CHECK(dead(9, 1000, 11).starts_with("Stream s rejected 66 of the last 6,000 events"));
}

TEST_CASE("a partition is hot if it is busy, and much busier than the others") {
    const auto hot = [](const std::vector<std::int64_t>& a_check) {
        return verdict("sys.hot_partition", stream_history(7, [&](std::int64_t i) {
                           Counts::Stream stream{"s"};
                           for (const std::int64_t events : a_check)
                               stream.end_offsets.push_back(i * events);
                           return stream;
                       }));
    };
    CHECK(hot({1'000'000}) == "ok");
    CHECK(hot({0, 9'999}) == "ok");
    CHECK(hot({5'000, 20'000, 5'000}) == "ok");
    CHECK(hot({5'000, 20'001, 5'000}).starts_with("Partition 1 of stream s"));
}

TEST_CASE("only a stream that had regular events goes silent, and a restart does not resolve that") {
    // In checks: events come every `pause` until `last`.
    const auto silent = [](std::int64_t pause, std::int64_t last, std::int64_t now, const State& state = {}) {
        return verdict(
            "sys.stream_silent",
            stream_history(
                now + 1,
                [=](std::int64_t i) {
                    return Counts::Stream{"s", 0, 0, 1'000'000'000 + std::min(i / pause * pause, last) * 10'000};
                }),
            state);
    };
    CHECK(silent(1, 59, 500) == "ok");
    CHECK(silent(1, 60, 120) == "ok");
    CHECK(silent(1, 60, 121).starts_with("Stream s has had no event for 10 m 10 s"));
    CHECK(silent(50, 200, 350) == "ok");
    CHECK(silent(50, 200, 351) != "ok");
    State firing;
    firing.instances["s"].since_ms = 1'000'000'001;
    CHECK(silent(1, 0, 0, firing) != "ok");
    CHECK(silent(1, 1, 1, firing) == "ok");
}

}  // namespace
}  // namespace weir::alert

#include "alert/detail/built_in.h"

#include "base/text.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

namespace weir::alert {
namespace {

using Found = std::vector<Finding>;

constexpr double full_within_ms = 4 * 3'600'000;
constexpr double full_by_others_within_ms = 20 * 60'000;
constexpr double stored_per_logged_max = 20;  // segments, dedup ids, views and derived streams together
constexpr std::int64_t certificate_within_ms = 7 * std::int64_t{86'400'000};
constexpr std::int64_t key_expiry_within_ms = 7 * std::int64_t{86'400'000};
constexpr std::int64_t bad_events_min = 10;  // and one in a hundred
constexpr std::int64_t hot_factor = 4;       // times the average of the other partitions, and one event a millisecond
constexpr double retain_used_max = 0.5;
constexpr std::int64_t archive_lag_ms_max = 60'000;
constexpr std::int64_t node_lag_ms_max = 60'000;
constexpr std::int64_t heavy_flow_lag_ms = 2'000;
constexpr double elections_max = 5, refused_keys_a_minute_max = 60;
constexpr double overloads_a_minute_max = 10;  // a busy node refuses a few requests, and their senders retry
constexpr std::int64_t clock_distance_ms_max = 3'600'000;

std::string duration_words(std::int64_t ms) {
    return people_duration_ms(static_cast<double>(ms));
}

// Names of groups and members, and errors of other systems, can be anything.
std::string foreign(std::string_view text) {
    return printable(cut_utf8(text, 300));
}

Findings check_nodes(const Health& health, const State&) {
    Found found;
    const auto add = [&found](const cluster::ClusterState& shard) {
        for (const cluster::NodeState& node : shard.nodes) {
            if (node.role != cluster::NodeRole::away) continue;
            found.push_back({node.name, concat("Node ", node.name, " is down: ", foreign(node.problem), ". ",
                                               shard.outlook, " Start it again, or run `weir node replace ", node.name,
                                               "` if its data is lost.")});
        }
    };
    add(health.cluster);
    std::ranges::for_each(health.leaderless, add);
    return found;
}

// Calls `describe(node)` for each reachable node. It returns "" for a healthy one.
template <class Describe>
Findings check_each_node(const Health& health, Describe describe) {
    Found found;
    for (const cluster::NodeState& node : health.cluster.nodes) {
        if (node.role == cluster::NodeRole::away) continue;
        if (std::string text = describe(node); !text.empty()) found.push_back({node.name, std::move(text)});
    }
    return found;
}

Findings check_hung_disks(const Health& health, const State&) {
    return check_each_node(health, [](const cluster::NodeState& node) {
        if (node.disk != shard::DiskHealth::hung) return std::string();
        return concat("The disk of ", node.name,
                      " does not respond, so that node stores nothing. Check the device and its file system. The node "
                      "recovers without a restart.");
    });
}

Findings check_slow_disks(const Health& health, const State&) {
    return check_each_node(health, [](const cluster::NodeState& node) {
        if (node.disk != shard::DiskHealth::slow) return std::string();
        return concat("Each sync of the disk of ", node.name, " takes more than ", shard::slow_sync_us / 1000,
                      " ms. Check the device, its IOPS limit, and other programs that use it.");
    });
}

// Returns ". Largest: ..." without a final period, or "" if no sizes are known.
std::string largest_text(const Health& health) {
    std::string text;
    for (const auto& [name, bytes] : health.largest)
        append_all(text, text.empty() ? ". Largest: " : ", ", name, " (", people_bytes(bytes), ')');
    return text;
}

Findings check_full_disks(const Health& health, const State&) {
    return check_each_node(health, [&health](const cluster::NodeState& node) {
        if (!node.is_disk_full) return std::string();
        return concat("The disk of ", node.name,
                      " is full, so that node refuses events. Add space, drop what you do not need, or lower a "
                      "stream's RETAIN, MAX or MIN",
                      largest_text(health), '.');
    });
}

Findings check_cleanup(const Health& health, const State&) {
    const Health::Cleanup& cleanup = health.cleanup;
    if (cleanup.needed_bytes == 0 && cleanup.waited_ms <= static_cast<double>(health.reloadable.settings.lag_ms))
        return Found();
    const std::string wait =
        cleanup.needed_bytes > 0
            ? concat("It needs ", people_bytes(cleanup.needed_bytes), " of free disk space to ", cleanup.step,
                     ". Add space, or drop what you do not need", largest_text(health))
            : concat("For ", people_duration_ms(cleanup.waited_ms), ", its next step has been to ", cleanup.step);
    return Found{{health.node, concat("The files of ", health.node, " still have data that ",
                                      cleanup.is_for_deletion ? "a DELETE has removed" : "was dropped or has expired",
                                      ". ", wait, '.')}};
}

Findings check_node_lag(const Health& health, const State&) {
    return check_each_node(health, [](const cluster::NodeState& node) {
        if (node.lag_ms <= node_lag_ms_max || node.change == cluster::NodeChange::joining) return std::string();
        return concat("Node ", node.name, " is ", duration_words(node.lag_ms),
                      " behind the leader. Check its disk, CPU and network.");
    });
}

// Reports each problem or warning of a node that no other condition covers.
Findings check_node_problems(const Health& health, const State&) {
    return check_each_node(health, [](const cluster::NodeState& node) {
        const bool is_explained = node.disk >= shard::DiskHealth::slow || node.is_disk_full ||
                                  node.scrub.damaged_files > 0 || node.change != cluster::NodeChange::none;
        const std::string& what = is_explained || node.problem.empty() ? node.warning : node.problem;
        return what.empty() ? std::string() : concat("Node ", node.name, ": ", foreign(what), ". See `weir status`.");
    });
}

Findings check_connections(const Health& health, const State&) {
    return check_each_node(health, [&health](const cluster::NodeState& node) {
        if (!node.connections || !node.is_voter) return std::string();  // a replica never leads
        std::vector<std::string> missing;
        for (const auto& [name, user] : health.used_connections)
            if (std::ranges::count(*node.connections, name) == 0) missing.push_back(concat(name, " (for ", user, ')'));
        if (missing.empty()) return std::string();
        return concat("Node ", node.name,
                      " lacks connections that it needs as the leader: ", foreign(join_with(missing, ", ")),
                      ". Add them to its settings.");
    });
}

Findings check_unusable_connections(const Health& health, const State&) {
    Found found;
    if (health.reloadable.connections == nullptr) return found;
    for (const connection::Unusable& one : health.reloadable.connections->unusable)
        found.push_back(
            {one.name, concat("Node ", health.node, " cannot use the connection ", one.name, ": ", one.why, '.')});
    return found;
}

// Finds the objects whose count has risen by more than `rise_max` in each of the last `spans` spans of `checks` checks.
Findings check_rises(const Tally& tally, std::size_t spans, std::size_t checks, double rise_max, const char* noun,
                     const char* rest) {
    Found found;
    for (const auto& [object, total] : tally.totals.front()) {
        std::size_t span = 0;
        while (span < spans && tally.rise(object, (span + 1) * checks, span * checks) > rise_max)
            ++span;
        if (span == spans) found.push_back({object, concat(noun, ' ', object, ' ', rest)});
    }
    return found;
}

Findings check_elections(const Health& health, const State&) {
    return check_rises(health.elections, 1, tally_checks, elections_max, "The",
                       "keeps changing. The Cluster screen gives the reason for each election.");
}

Findings check_overload(const Health& health, const State&) {
    return check_rises(health.overloads, trend_checks / rate_checks, rate_checks, overloads_a_minute_max, "Node",
                       "keeps refusing events with 503. Find the busiest key in sys.usage, and give it a rate limit.");
}

Findings check_refused_keys(const Health& health, const State&) {
    return check_rises(health.refused_keys, trend_checks / rate_checks, rate_checks, refused_keys_a_minute_max, "Node",
                       "keeps refusing requests because of their keys. sys.audit has the addresses.");
}

Findings check_throttled_keys(const Health& health, const State&) {
    return check_rises(health.throttled_keys, tally_checks / rate_checks, rate_checks, 0, "The API key",
                       "keeps reaching its rate limit. Check the sender, or raise the limit.");
}

Findings check_syslog(const Health& health, const State&) {
    return check_rises(health.dropped_syslog, 1, trend_checks, 0, "The listener",
                       "has dropped syslog messages. The log line tcp_dropped says why.");
}

Findings check_archive_gaps(const Health& health, const State&) {
    return check_rises(health.archive_gaps, 1, tally_checks, 0, "Node",
                       "has left a gap in the archive, which `weir archive ls` lists. Raise storage.wal_keep to "
                       "outlast longer outages.");
}

Findings check_hold(const Health& health, const State&) {
    if (!health.held) return Found();
    return Found{{std::to_string(health.held->value),
                  concat("Shard ", health.held->value,
                         " is on hold after a restore: it takes no events, and runs no source, sink or alert. Check "
                         "its data, and run `weir archive resume`.")}};
}

Findings check_deliveries(const Health& health, const State&) {
    if (health.undelivered.empty()) return Found();
    return Found{{health.node,
                  concat("Node ", health.node, " cannot deliver the messages of alerts: ", foreign(health.undelivered),
                         ". Check the webhook or the mail server, and SHOW ALERTS.")}};
}

// Each node computes its views by itself, and versions of SQLite can differ in a last digit.
Findings check_sqlite(const Health& health, const State&) {
    const auto& nodes = health.cluster.nodes;
    const auto own = std::ranges::find(nodes, health.node, &cluster::NodeState::name);
    if (own == nodes.end()) return std::nullopt;
    Found found;
    for (const cluster::NodeState& node : nodes) {
        if (node.sqlite.empty() || node.sqlite == own->sqlite) continue;
        found.push_back({node.name, concat("Node ", node.name, " has SQLite ", foreign(node.sqlite), ", and ",
                                           own->name, " has ", own->sqlite,
                                           ", so their views can get different values. Use the same package, or the "
                                           "same release of Debian, on all nodes.")});
    }
    return found;
}

// Healed damage is reported until the next restart, because a disk that has damaged one file may damage more.
Findings check_damage(const Health& health, const State&) {
    Found found;
    for (const cluster::NodeState& node : health.cluster.nodes) {
        if (node.scrub.damaged_files > 0) {
            found.push_back({node.name, concat("Node ", node.name, " has ",
                                               people_count_of(node.scrub.damaged_files, "damaged file"), ": ",
                                               printable(cut_utf8(node.scrub.damage, 1'000)), ".")});
        } else if (node.scrub.healed_files > 0) {
            found.push_back({node.name, concat("Node ", node.name, " has healed ",
                                               people_count_of(node.scrub.healed_files, "damaged file"),
                                               ". Nothing is lost. Check its disk; a restart ends this alert.")});
        }
    }
    return found;
}

Findings check_majority(const Health& health, const State&) {
    if (!health.cluster.leader.empty()) return Found();
    std::string away;
    for (const cluster::NodeState& node : health.cluster.nodes)
        if (node.role == cluster::NodeRole::away) away += (away.empty() ? " It cannot reach " : ", ") + node.name;
    return Found{{health.node,
                  concat("Node ", health.node, " has no majority, and refuses writes.", away.empty() ? "" : away + ".",
                         " Start the missing nodes or repair the network; `weir status` has the details.")}};
}

// Returns in how many milliseconds the disk will be full, if the last minutes show that it fills fast.
//
// One large file is no trend, so both halves of the span must predict it. Once it is found, it stays until the
// prediction for the whole span has doubled. Ingest goes on for hours, but a build or a download on the same disk
// soon ends, so what ingest cannot explain is predicted less far ahead.
std::optional<double> disk_full_soon_ms(const Health& health, bool is_known) {
    const auto& samples = health.free_bytes;
    if (samples.size() <= trend_checks) return std::nullopt;
    const double left = samples.back().second;
    const auto full_in_ms = [&](std::size_t from, std::size_t to) {
        const double used = std::max(samples[from].second - samples[to].second, 1.0);
        return left / used * static_cast<double>(samples[to].first - samples[from].first);
    };
    const std::size_t middle = trend_checks / 2;
    const auto& logged = health.logged_bytes;
    const bool is_by_others =
        !logged.empty() && (logged.back() - logged.front()) * stored_per_logged_max < samples.front().second - left;
    const double within_ms = is_by_others ? full_by_others_within_ms : full_within_ms;
    const bool fills = is_known ? full_in_ms(0, trend_checks) < 2 * within_ms
                                : std::max(full_in_ms(0, middle), full_in_ms(middle, trend_checks)) < within_ms;
    return fills ? std::optional(full_in_ms(0, trend_checks)) : std::nullopt;
}

// Returns ". Growing: ..." with the advice and without a final period, or "" if nothing grows.
std::string growth_text(const DiskForecast& forecast) {
    std::string text;
    for (const DiskForecast::Growth& one : forecast.growing)
        append_all(text, text.empty() ? ". Growing: " : ", ", one.kind == "other" ? "" : one.kind + ' ', one.name, " (",
                   people_bytes(one.bytes_per_day), " a day)");
    if (!forecast.advice.empty()) text += ". To keep only what fits, run: " + forecast.advice;
    return text;
}

Findings check_disk(const Health& health, const State& state) {
    if (health.free_bytes.empty()) return std::nullopt;
    const double left = health.free_bytes.back().second;
    const bool is_known = !state.instances.empty(), is_low = left < disk_free_bytes_min;
    const DiskForecast forecast = health.disk_forecast.value_or(DiskForecast());
    std::string full_in;
    if (const std::optional<double> soon_ms = is_low ? std::nullopt : disk_full_soon_ms(health, is_known))
        full_in = people_duration_ms(*soon_ms);
    else if (forecast.days_left && *forecast.days_left < (is_known ? known_disk_warning_days : disk_warning_days))
        full_in = *forecast.days_left < 1 ? "less than a day"
                                          : people_count_of(static_cast<std::int64_t>(*forecast.days_left), "day");
    else if (!is_low)
        return health.free_bytes.size() <= trend_checks ? Findings() : Found();
    return Found{
        {health.node, concat("The disk of ", health.node, " has ", people_bytes(left), " free",
                             full_in.empty() ? "" : ", and will be full in " + full_in,
                             ". Ingest stops when it is full: add space, drop what you do not need, or lower "
                             "a stream's RETAIN or MAX",
                             largest_text(health), growth_text(forecast), forecast.advice.empty() ? "." : "")}};
}

Findings check_disk_cuts(const Health& health, const State&) {
    const bool is_by_others = health.others_bytes > health.server_bytes;
    const std::string cause =
        concat(is_by_others ? "Other files" : "The server's own files",
               " take most of the used space on the leader's disk: the server has ", people_bytes(health.server_bytes),
               ", and others have ", people_bytes(health.others_bytes), ". ");
    Found found;
    for (const auto& [name, stream] : health.shortened)
        found.push_back(
            {name, concat("The events of ", name, " go back only ", duration_words(stream.kept_ms),
                          ", because disk space was short. It has RETAIN ", record::format_duration(stream.retain_ms),
                          " MIN ", record::format_duration(stream.min_ms), ". ", cause,
                          is_by_others ? "Move those files, or add space."
                                       : "Add space to keep more, or shorten its RETAIN.")});
    return found;
}

Findings check_certificate(const Health& health, const State&) {
    const auto& expires_ms = health.reloadable.certificate_expires_ms;
    if (!expires_ms || *expires_ms - health.now_ms > certificate_within_ms) return Found();
    return Found{{health.node, concat("The TLS certificate of ", health.node, " is only valid until ",
                                      record::format_rfc3339(*expires_ms),
                                      ". Renew the files of tls.cert_file and tls.key_file; no restart is needed.")}};
}

// A short-lived key is meant to end. The alert outlasts the key, so that the expiry does not look like a recovery.
Findings check_key_expiry(const Health& health, const State&) {
    Found found;
    for (const ExpiringKey& key : health.reloadable.expiring_keys) {
        const std::int64_t left_ms = key.expires_at_ms - health.now_ms;
        if (key.expires_at_ms - key.created_at_ms <= 2 * key_expiry_within_ms) continue;
        if (left_ms > key_expiry_within_ms || left_ms < -key_expiry_within_ms) continue;
        found.push_back({key.name, concat("The API key ", key.name, left_ms > 0 ? " expires at " : " expired at ",
                                          record::format_rfc3339(key.expires_at_ms),
                                          ". Give its clients a new key, and then run `weir key rm ", key.name, "`.")});
    }
    return found;
}

Findings check_public_keys(const Health& health, const State&) {
    Found found;
    for (const auto& [stream, text] : health.exposed_streams)
        found.push_back({stream, printable(cut_utf8(text, 1'000))});
    return found;
}

Findings check_customer_access(const Health& health, const State&) {
    Found found;
    for (const auto& [name, why] : health.closed_relations)
        found.push_back({name, printable(concat("Customers cannot read ", name,
                                                ", although its definition says so: ", cut_utf8(why, 1'000), '.'))});
    return found;
}

// The object is constant, so that a new leader continues the same incident.
Findings check_clock(const Health& health, const State&) {
    if (std::abs(health.log_ahead_ms) < clock_distance_ms_max) return Found();
    const char* effect =
        health.log_ahead_ms < 0
            ? "If the clock is wrong, correct it now: after ten minutes the log follows it, and cannot go back. "
              "Nothing expires until then."
            : "Arrival times and views that read the clock use the log's time. If the clock is wrong, correct it. "
              "Otherwise the log has followed a wrong clock, and takes ten times the difference to return. To end "
              "that sooner, copy the events to a new server.";
    return Found{{"clock", concat("The clock of ", health.node, " says ", record::format_rfc3339(health.now_ms),
                                  ", but the log's time is ",
                                  record::format_rfc3339(health.now_ms + health.log_ahead_ms), ". ", effect)}};
}

Findings check_query_lag(const Health& health, const State&) {
    if (health.query_lag_ms <= health.reloadable.settings.lag_ms) return Found();
    return Found{
        {health.node, concat("Views and queries on ", health.node, " are ", duration_words(health.query_lag_ms),
                             " behind the stored events. Check its CPU and disk, and drop costly views.",
                             health.heavy_flow ? concat(' ', health.heavy_flow->advice(), '.') : "")}};
}

// A heavy flow raises an alert only if it slows requests or causes query lag.
Findings check_heavy_flow(const Health& health, const State&) {
    const bool slows = health.slowed_requests.rise(health.node, rate_checks) > 0;
    if (!health.heavy_flow || (!slows && health.query_lag_ms < heavy_flow_lag_ms)) return Found();
    const std::string& name = health.heavy_flow->name;
    return Found{
        {name,
         concat("Queries and consumers are behind, and senders may be slowed. ", health.heavy_flow->advice(), '.'),
         name}};
}

// The span is longer than the two minutes that a gRPC client waits at most before it connects again.
Findings check_grpc(const Health& health, const State&) {
    if (health.http2_refusals.back() == health.http2_refusals.front()) return Found();
    return Found{{health.node, concat("Node ", health.node,
                                      " takes no gRPC or HTTP/2, so nothing was stored. For an OpenTelemetry SDK, set "
                                      "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf. The log has the client's address, "
                                      "under grpc_not_supported.")}};
}

// A single upload is not regular, and a stream with long pauses gets more time.
Findings check_silence(const Health& health, const State& state) {
    const std::int64_t limit_ms = health.reloadable.settings.silent_after_ms;
    Found found;
    for (const auto& [id, stream] : health.counts.back().streams) {
        const Health::Activity& run = health.activity.at(id);
        const std::int64_t quiet_ms = health.now_ms - run.last_ms;
        const bool was_regular = run.last_ms - run.first_ms >= limit_ms && quiet_ms > 3 * run.longest_gap_ms;
        // The activity is forgotten at a restart, and the state is not.
        const auto known = state.instances.find(stream.name);
        const bool goes_on = known != state.instances.end() && run.last_ms > 0 && run.last_ms < known->second.since_ms;
        if (!goes_on && (!was_regular || quiet_ms <= limit_ms)) continue;
        found.push_back({stream.name,
                         concat("Stream ", stream.name, " has had no event for ", duration_words(quiet_ms),
                                ". Check its senders. If that is expected: SILENCE ALERT sys.stream_silent ON ",
                                sql::quote_string(stream.name), " FOR 7d"),
                         stream.name});
    }
    return found;
}

// Calls `compare(before, now)` for each stream or view, with its counts of rate_checks ago. A new one had none.
template <class Object, class Compare>
Findings compare_counts(const Health& health, const std::map<std::int64_t, Object> Counts::*objects, Compare compare,
                        std::size_t checks_min = rate_checks) {
    if (health.counts.size() <= checks_min) return std::nullopt;
    const auto& earlier = health.counts.front().*objects;
    Found found;
    for (const auto& [id, now] : health.counts.back().*objects) {
        const auto before = earlier.find(id);
        std::string text = compare(before == earlier.end() ? Object() : before->second, now);
        if (!text.empty()) found.push_back({now.name, std::move(text), now.name});
    }
    return found;
}

// "12 of the last 300 events"; empty: too few to tell anybody.
std::string bad_share(std::int64_t bad, std::int64_t all) {
    if (bad < bad_events_min || bad * 100 <= all) return {};
    return concat(people_count(bad), " of the last ", people_count(all), " events");
}

Findings check_dead_letters(const Health& health, const State&) {
    return compare_counts(health, &Counts::streams, [](const Counts::Stream& before, const Counts::Stream& now) {
        const std::string share = bad_share(now.dead_lettered - before.dead_lettered, now.received - before.received);
        if (share.empty()) return std::string();
        return concat("Stream ", now.name, " rejected ", share, ". See why: SELECT reason, message FROM ",
                      sql::quoted_if_needed(now.name + "_dead_letters"), " ORDER BY id DESC LIMIT 10");
    });
}

Findings check_late_events(const Health& health, const State&) {
    return compare_counts(health, &Counts::views, [](const Counts::View& before, const Counts::View& now) {
        const std::string share = bad_share(now.late - before.late, now.seen - before.seen);
        if (share.empty()) return std::string();
        return concat(share, " came too late for ", now.name, ". They are in ", now.name,
                      "_late. Check the senders' clocks, or raise LATENESS or the stream's DELAY.");
    });
}

// It compares no rates, so it also sees the first minute after a start.
Findings check_omissions(const Health& health, const State&) {
    return compare_counts(
        health, &Counts::views,
        [](const Counts::View& before, const Counts::View& now) {
            if (now.omitted <= before.omitted) return std::string();
            return concat(
                now.name, " has left out ", people_count(now.omitted - before.omitted),
                " of its events or values. See why: SELECT * FROM sys.omissions WHERE view = ",
                sql::quote_string(now.name),
                now.without_partner > before.without_partner
                    ? ". If its join is meant to drop events without a partner, write DISCARD UNMATCHED behind ON."
                    : "");
        },
        1);
}

Findings check_partitions(const Health& health, const State&) {
    const std::int64_t events_min = static_cast<std::int64_t>(rate_checks) * health.reloadable.settings.every_ms;
    return compare_counts(health, &Counts::streams, [=](const Counts::Stream& before, const Counts::Stream& now) {
        std::vector<std::int64_t> added = now.end_offsets;
        if (added.size() < 2) return std::string();
        for (std::size_t i = 0; i < std::min(added.size(), before.end_offsets.size()); ++i)
            added[i] -= before.end_offsets[i];
        const auto most = std::ranges::max_element(added);
        const std::int64_t all = std::accumulate(added.begin(), added.end(), std::int64_t{0});
        if (*most < events_min || *most * (std::ssize(added) - 1) <= hot_factor * (all - *most)) return std::string();
        return concat("Partition ", most - added.begin(), " of stream ", now.name, " got ", people_count(*most),
                      " of the last ", people_count(all),
                      " events. Find the most frequent value of its partition key, and use a key with more values.");
    });
}

Findings check_types(const Health& health, const State&) {
    Found found;
    for (const TypeChange& change : health.type_changes) {
        found.push_back(
            {change.stream + '.' + foreign(change.field),
             concat("In stream ", change.stream, ", the field ", foreign(change.field), " has changed from ",
                    change.from, " to ", change.to, ". Check the senders; sys.fields shows since when."),
             change.stream});
    }
    return found;
}

Findings check_stopped_views(const Health& health, const State&) {
    Found found;
    for (const auto& [id, view] : health.counts.back().views) {
        if (!view.state.is_stopped()) continue;
        found.push_back({view.name,
                         concat(view.name, " has ", foreign(view.state.text()),
                                ". It misses all new events: change its definition and create it again."),
                         view.name});
    }
    for (const auto& [name, why] : health.failed_refreshes)
        found.push_back({name, concat(name, " keeps its old rows, because its refresh fails: ", foreign(why)), name});
    return found;
}

Findings check_incomplete(const Health& health, const State&) {
    Found found;
    for (const catalog::Fault& fault : health.incomplete)
        found.push_back({fault.relation, printable(cut_utf8(fault.message(), 1'000)) + '.'});
    return found;
}

Findings check_view_limits(const Health& health, const State& state) {
    return health.limits.findings(state);
}

Findings check_view_lag(const Health& health, const State&) {
    Found found;
    for (const auto& [id, wait] : health.waits)
        found.push_back({wait.flow, concat(wait.flow, ' ', wait.text, '.'), wait.flow});
    return found;
}

Finding consumer_finding(const Consumer& consumer, const std::string& problem) {
    if (consumer.kind == Consumer::Kind::group) {
        return {foreign(consumer.name) + '/' + consumer.relation,
                concat("Consumer group ", foreign(consumer.name), problem,
                       " Start more consumers, or delete the group if it is no longer used."),
                consumer.relation};
    }
    const bool is_sink = consumer.kind == Consumer::Kind::sink;
    return {.object = consumer.name,
            .text = concat(is_sink ? "Sink " : "Source ", consumer.name, problem,
                           consumer.is_paused ? " It is paused: resume it, and check its state in "
                                              : " Check the other system, and the state in ",
                           is_sink ? "SHOW SINKS." : "SHOW SOURCES."),
            .kind = is_sink ? "sink" : "source"};
}

template <Consumer::Kind kind>
Findings check_lag(const Health& health, const State&) {
    Found found;
    for (const Consumer& one : health.consumers) {
        if (one.kind == kind && one.lag_ms > health.reloadable.settings.lag_ms)
            found.push_back(
                consumer_finding(one, concat(" is ", duration_words(one.lag_ms), " behind",
                                             kind == Consumer::Kind::source ? "" : " " + one.relation, ".")));
    }
    return found;
}

template <Consumer::Kind kind>
Findings check_retention(const Health& health, const State&) {
    Found found;
    for (const Consumer& one : health.consumers) {
        if (one.kind != kind || one.retain_used <= retain_used_max) continue;
        const std::string percent = std::to_string(static_cast<int>(std::min(one.retain_used, 1.0) * 100));
        found.push_back(consumer_finding(
            one, concat(" is about to miss events: its backlog is ", percent, " % of what ", one.relation,
                        " keeps. Raise ", kind == Consumer::Kind::sink ? "MAX" : "RETAIN or MAX",
                        " to gain time, or add disk space if it has MIN.")));
    }
    return found;
}

Findings check_missed(const Health& health, const State&) {
    Found found;
    for (const Consumer& one : health.consumers) {
        if (one.kind != Consumer::Kind::group || one.missed == 0) continue;
        found.push_back(
            {foreign(one.name) + '/' + one.relation,
             concat("Consumer group ", foreign(one.name), " has missed ", people_count_of(one.missed, "record"), " of ",
                    one.relation,
                    ", which were removed before it had committed them. sys.group_offsets has the partitions. "
                    "This ends a day after the group has gone on, or with `weir group reset`."),
             one.relation});
    }
    return found;
}

// A condition of its own, because sys.group_missed has usually fired before the group skips anything.
Findings check_skipped(const Health& health, const State&) {
    Found found;
    for (const Consumer& one : health.consumers) {
        if (one.skipped == 0) continue;
        std::string quoted;  // for a shell
        for (const char c : foreign(one.name))
            quoted += c == '\'' ? "'\\''" : std::string(1, c);
        found.push_back({foreign(one.name) + '/' + one.relation,
                         concat("Consumer group ", foreign(one.name), " has skipped up to ",
                                people_count_of(one.skipped, "record"), " that ", one.relation,
                                " still has, because its offset was removed. To read on from the first of them, stop "
                                "its consumers and run `weir group reset '",
                                quoted, "' --to skipped`."),
                         one.relation});
    }
    return found;
}

Findings check_sink_missed(const Health& health, const State&) {
    Found found;
    for (const Consumer& one : health.consumers)
        if (one.kind == Consumer::Kind::sink && one.missed > 0)
            found.push_back(consumer_finding(
                one, concat(" may have missed ", people_count_of(one.missed, "event"), " of ", one.relation,
                            ", which were removed before it had recorded them as written. The count can include events "
                            "that it wrote in the last second before a pause. It stops at a gap, and its error then "
                            "says how to go on.")));
    return found;
}

// A healthy sink also holds events for a while, if its EVERY is longer than RETAIN.
Findings check_held_events(const Health& health, const State&) {
    Found found;
    for (const Consumer& one : health.consumers) {
        const bool is_running = !one.is_paused && one.error.empty();
        if (!one.is_lossless && one.held_ms > 0 && (!is_running || one.lag_ms > health.reloadable.settings.lag_ms))
            found.push_back(consumer_finding(one, concat(" holds expired events of ", one.relation,
                                                         ": its backlog reaches back ", duration_words(one.held_ms),
                                                         " beyond RETAIN. They stay until it has written them, unless "
                                                         "MAX, MIN or a nearly full disk removes them.")));
        const bool is_healthy = is_running && one.held_bytes < one.held_limit / 2;
        if (one.held_bytes == 0 || is_healthy) continue;
        const std::string limit = people_bytes(static_cast<double>(one.held_limit));
        found.push_back(consumer_finding(
            one, concat(" holds ", people_bytes(static_cast<double>(one.held_bytes)), " of expired events of ",
                        one.relation, " until it has written them. ",
                        one.held_bytes < one.held_limit ? "The stream will refuse events at " + limit
                                                        : "The stream refuses events, because the limit is " + limit,
                        ".")));
    }
    return found;
}

Findings check_connectors(const Health& health, const State&) {
    Found found;
    for (const Consumer& one : health.consumers)
        if (!one.error.empty()) found.push_back(consumer_finding(one, " is " + foreign(one.error) + "."));
    return found;
}

Findings check_sink_dead_letters(const Health& health, const State&) {
    Found found;
    for (const Consumer& one : health.consumers) {
        if (one.dead_letters == 0) continue;
        found.push_back(
            {one.name,
             concat("The target of sink ", one.name, " has refused ", people_count_of(one.dead_letters, "row"),
                    ". See why in sys.sink_dead_letters, correct the target, and run `weir sink resend ", one.name,
                    "`.")});
        found.back().kind = "sink";
    }
    return found;
}

Findings check_source_errors(const Health& health, const State&) {
    Found found;
    for (const Consumer& one : health.consumers) {
        if (one.errors == 0) continue;
        found.push_back(
            {one.name, concat("Source ", one.name, " has skipped data after ", people_count_of(one.errors, "error"),
                              ". See sys.source_errors, load what is missing, and run ALTER SOURCE ",
                              sql::quoted_if_needed(one.name), " ACCEPT ERRORS.")});
        found.back().kind = "source";
    }
    return found;
}

Findings check_binlogs(const Health& health, const State&) {
    Found found;
    for (const Consumer& one : health.consumers) {
        if (one.kind != Consumer::Kind::source || one.retain_used <= retain_used_max) continue;
        found.push_back(
            {one.name, concat("Source ", one.name, " is behind by ", static_cast<int>(one.retain_used * 100),
                              " % of the time for which MySQL keeps its binlog. Resume it or raise that "
                              "time, or it will have to copy all rows again.")});
        found.back().kind = "source";
    }
    return found;
}

Findings check_slots(const Health& health, const State&) {
    Found found;
    for (const Consumer& one : health.consumers) {
        if (one.slot_bytes <= one.slot_limit) continue;
        found.push_back({one.name, concat("PostgreSQL keeps ", people_bytes(static_cast<double>(one.slot_bytes)),
                                          " of WAL for source ", one.name,
                                          ", which can fill its disk. Resume or drop the source, or end the oldest "
                                          "transaction in PostgreSQL.")});
    }
    return found;
}

Findings check_transactions(const Health& health, const State&) {
    Found found;
    for (const auto& [name, age_ms] : health.old_transactions) {
        found.push_back({foreign(name),
                         concat("The Kafka transaction ", foreign(name), " has been open for ", duration_words(age_ms),
                                ", and nobody can read its records yet. Check its producer; "
                                "sys.transactions shows what it holds.")});
    }
    return found;
}

Findings check_stored_sql(const Health& health, const State&) {
    if (!health.sql_faults) return std::nullopt;
    Found found;
    for (const auto& [title, fault] : *health.sql_faults)
        found.push_back({title, concat("The ", foreign(fault), '.')});
    return found;
}

Findings check_archive(const Health& health, const State&) {
    const shard::ArchiveState archive = health.cluster.archive.value_or(shard::ArchiveState());
    if (archive.error.empty() && archive.lag_ms < archive_lag_ms_max) return Found();
    if (archive.phase == shard::ArchiveState::Phase::running && archive.lag_ms < archive_lag_ms_max)
        return Found{{.object = "archive",
                      .text = concat("The archive needs attention: ", foreign(archive.error), "."),
                      .kind = "error"}};
    const std::string problem = archive.error.empty()
                                    ? concat("The archive is ", duration_words(archive.lag_ms), " behind.")
                                    : concat("Uploads to the archive fail: ", foreign(archive.error), ".");
    return Found{
        {.object = "archive",
         .text = problem + " Ingest goes on, but new events are not backed up. Check its connection, and sys.archive.",
         .kind = archive.error.empty() ? "lag" : "error"}};
}

constexpr std::array all_built_in{
    BuiltIn{"sys.node_down", "A node is down", Subject::server, Screen::cluster, check_nodes, Onset::at_once},
    BuiltIn{"sys.no_majority", "A node has no majority", Subject::own_node, Screen::cluster, check_majority},
    BuiltIn{"sys.node_lag", "A node lags behind the leader", Subject::server, Screen::cluster, check_node_lag},
    BuiltIn{"sys.node_problem", "A node has a problem", Subject::server, Screen::cluster, check_node_problems},
    BuiltIn{elections_alert, "The leader keeps changing", Subject::server, Screen::cluster, check_elections},
    BuiltIn{"sys.connection_missing", "A node lacks a connection", Subject::server, Screen::alert, check_connections},
    BuiltIn{"sys.connection_unusable", "A node cannot use a connection", Subject::own_node, Screen::alert,
            check_unusable_connections},
    BuiltIn{"sys.sqlite_version", "Nodes have different versions of SQLite", Subject::server, Screen::cluster,
            check_sqlite},
    BuiltIn{"sys.damaged_data", "Data on a disk is damaged", Subject::server, Screen::cluster, check_damage},
    BuiltIn{"sys.archive_failing", "Uploads to the archive fail or lag", Subject::server, Screen::cluster,
            check_archive},
    BuiltIn{"sys.archive_gap", "The archive has a gap", Subject::own_node, Screen::cluster, check_archive_gaps},
    BuiltIn{"sys.on_hold", "A restored shard is on hold", Subject::server, Screen::cluster, check_hold, Onset::at_once},
    BuiltIn{"sys.disk_hung", "A disk does not respond", Subject::own_node, Screen::cluster, check_hung_disks,
            Onset::urgent},
    BuiltIn{"sys.disk_slow", "A disk is slow", Subject::own_node, Screen::cluster, check_slow_disks, Onset::urgent},
    BuiltIn{"sys.disk_full", "A disk is full", Subject::own_node, Screen::storage, check_full_disks, Onset::at_once},
    BuiltIn{"sys.disk_space", "A disk will be full", Subject::own_node, Screen::storage, check_disk},
    BuiltIn{"sys.cleanup_waits", "Removed data stays on a disk", Subject::own_node, Screen::alert, check_cleanup},
    BuiltIn{"sys.certificate", "A certificate expires", Subject::own_node, Screen::alert, check_certificate},
    BuiltIn{"sys.key_expiry", "An API key expires", Subject::server, Screen::keys, check_key_expiry},
    BuiltIn{"sys.public_key", "One visitor can harm others through a public key", Subject::server, Screen::stream,
            check_public_keys},
    BuiltIn{"sys.closed_to_customers", "Customers cannot read what is meant for them", Subject::server,
            Screen::relation, check_customer_access},
    BuiltIn{"sys.clock", "The clock differs from the log's time", Subject::server, Screen::alert, check_clock},
    BuiltIn{"sys.query_lag", "Views and queries lag behind ingest", Subject::own_node, Screen::alert, check_query_lag},
    BuiltIn{"sys.overloaded", "A node is overloaded", Subject::own_node, Screen::alert, check_overload},
    BuiltIn{"sys.keys_refused", "Many requests have wrong keys", Subject::own_node, Screen::alert, check_refused_keys},
    BuiltIn{"sys.key_throttled", "An API key is at its rate limit", Subject::own_node, Screen::keys,
            check_throttled_keys},
    BuiltIn{"sys.syslog_dropped", "Syslog messages are dropped", Subject::own_node, Screen::alert, check_syslog},
    BuiltIn{undelivered_alert, "Alerts are not delivered", Subject::own_node, Screen::alert, check_deliveries},
    BuiltIn{"sys.grpc_sender", "A client sends gRPC", Subject::own_node, Screen::telemetry, check_grpc},
    BuiltIn{"sys.stream_silent", "A stream went silent", Subject::relation, Screen::stream, check_silence},
    BuiltIn{"sys.disk_cuts", "A stream keeps less than its RETAIN", Subject::relation, Screen::stream, check_disk_cuts},
    BuiltIn{"sys.dead_letters", "Dead letters rise", Subject::relation, Screen::dead_letters, check_dead_letters},
    BuiltIn{"sys.late_events", "Late events rise", Subject::relation, Screen::late_rows, check_late_events},
    BuiltIn{"sys.omissions", "A flow leaves out events or values", Subject::relation, Screen::relation,
            check_omissions},
    BuiltIn{"sys.field_type", "A field changed its type", Subject::relation, Screen::stream, check_types},
    BuiltIn{"sys.hot_partition", "One partition gets most events", Subject::relation, Screen::stream, check_partitions},
    BuiltIn{view_stopped_alert, "A view has stopped", Subject::relation, Screen::relation, check_stopped_views,
            Onset::at_once},
    BuiltIn{"sys.view_limit", "A view or table is near a limit", Subject::relation, Screen::relation,
            check_view_limits},
    BuiltIn{"sys.heavy_flow", "One flow delays all others", Subject::relation, Screen::relation, check_heavy_flow},
    BuiltIn{view_lag_alert, "A view waits for a partition", Subject::relation, Screen::windows, check_view_lag},
    BuiltIn{incomplete_alert, "A stream, table or view is incomplete", Subject::server, Screen::relation,
            check_incomplete},
    BuiltIn{"sys.broken_sql", "Stored SQL fails", Subject::server, Screen::alert, check_stored_sql},
    BuiltIn{"sys.group_lag", "A consumer group lags", Subject::relation, Screen::group,
            check_lag<Consumer::Kind::group>},
    BuiltIn{"sys.group_retention", "A consumer group is about to miss events", Subject::relation, Screen::group,
            check_retention<Consumer::Kind::group>},
    BuiltIn{"sys.group_missed", "A consumer group has missed events", Subject::relation, Screen::group, check_missed},
    BuiltIn{"sys.group_skipped", "A consumer group has skipped stored events", Subject::relation, Screen::group,
            check_skipped},
    BuiltIn{"sys.transaction_open", "A Kafka transaction stays open", Subject::server, Screen::alert,
            check_transactions},
    BuiltIn{"sys.sink_lag", "A sink lags", Subject::server, Screen::connector, check_lag<Consumer::Kind::sink>},
    BuiltIn{"sys.sink_retention", "A sink is about to miss events", Subject::server, Screen::connector,
            check_retention<Consumer::Kind::sink>},
    BuiltIn{"sys.sink_missed", "A sink has missed events", Subject::server, Screen::connector, check_sink_missed},
    BuiltIn{"sys.sink_holds_events", "A sink holds expired events", Subject::server, Screen::connector,
            check_held_events, Onset::at_once},
    BuiltIn{"sys.sink_dead_letters", "A sink's target has refused rows", Subject::server, Screen::connector,
            check_sink_dead_letters, Onset::at_once},
    BuiltIn{source_lag_alert, "A source lags", Subject::server, Screen::connector, check_lag<Consumer::Kind::source>},
    BuiltIn{"sys.source_errors", "A source has skipped files or records", Subject::server, Screen::connector,
            check_source_errors, Onset::at_once},
    BuiltIn{"sys.source_slot", "PostgreSQL keeps much WAL for a source", Subject::server, Screen::connector,
            check_slots},
    BuiltIn{"sys.source_retention", "MySQL may soon purge what a source needs", Subject::server, Screen::connector,
            check_binlogs},
    BuiltIn{connector_failing_alert, "A sink or source fails", Subject::server, Screen::connector, check_connectors,
            Onset::at_once},
};

}  // namespace

std::span<const BuiltIn> built_in_alerts() {
    return all_built_in;
}

const BuiltIn* find_built_in(std::string_view name) {
    const auto at = std::ranges::find(all_built_in, name, &BuiltIn::name);
    return at == all_built_in.end() ? nullptr : &*at;
}

}  // namespace weir::alert

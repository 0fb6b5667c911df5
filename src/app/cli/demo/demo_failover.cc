#include "cli/demo/demo_failover.h"

#include "cli/client/node_command.h"
#include "cli/client/rows.h"
#include "cli/shell/sql_command.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace weir::cli {
namespace {

constexpr int failed_starts_max = 3;
constexpr std::int64_t ask_for_leader_every_us = 250'000;
constexpr std::int64_t failover_question_ms = 500;  // the demo sends no events while it waits

}  // namespace

void DemoFailover::on_end(std::size_t index) {
    watched_[index].phase = Phase::down;
    watched_[index].down_at_us = clock_.monotonic_us();
    is_write_awaited_ = true;
    is_whole_ = false;
    int missing = 0;
    for (std::size_t i = 0; i < nodes_.size(); ++i)
        if (nodes_[i].has_ended() || watched_[i].phase == Phase::starting) ++missing;
    const char* effect = missing > 1        ? "Without a majority, writes wait until a node is back."
                         : index == leader_ ? "It was the leader: the other two elect a new one."
                                            : "It was a follower: the other two continue.";
    say(OwnNodes::name_of(index) + " is down. " + effect);
}

Status DemoFailover::check_events(std::size_t index, const DemoAcknowledged& acknowledged) {
    const SqlOptions options{.min_index = acknowledged.index, .timeout_ms = failover_question_ms};
    Client client({nodes_[index].address(), ""});
    client.set_read_timeout_ms(2 * failover_question_ms);
    const Client::Outcome outcome =
        client.post("/v1/sql", "application/json", sql_request("SELECT sum(stored) FROM sys.counters", options));
    if (!outcome.ok()) return {};  // still behind: the next look asks again
    const RowSet rows = TRY(parse_sql_answer(outcome.answer.body));
    const std::int64_t stored = rows.rows.empty() ? 0 : std::strtoll(rows.rows[0][0].text.c_str(), nullptr, 10);
    const std::string name = OwnNodes::name_of(index);
    if (stored < acknowledged.stored) {
        return make_error(Errc::corrupt, name, " has ", people_count_of(stored, "event"), ", but ",
                          people_count(acknowledged.stored), " were acknowledged");
    }
    say(concat(name, " is back and has caught up: ", people_count_of(stored, "event"), " stored, none lost."));
    watched_[index] = {};
    return {};
}

Status DemoFailover::look_at(std::size_t index, const DemoAcknowledged& acknowledged) {
    Watched& node = watched_[index];
    OwnServer& server = nodes_[index];
    switch (node.phase) {
        case Phase::up:
        case Phase::catching_up:
            if (server.has_ended()) on_end(index);
            return node.phase == Phase::catching_up ? check_events(index, acknowledged) : Status();
        case Phase::down:
            if (clock_.monotonic_us() - node.down_at_us < demo_restart_after_s * 1'000'000) return {};
            say("Starting " + OwnNodes::name_of(index) + " again.");
            node.phase = Phase::starting;
            return server.begin_again();
        case Phase::starting: {
            const Result<bool> ready = server.is_ready();
            if (ready && ready.value()) node.phase = Phase::catching_up;
            if (ready) return {};
            if (++node.failed_starts == failed_starts_max)
                return make_error(Errc::io, OwnNodes::name_of(index), " does not start again: ", ready.error().detail);
            on_end(index);
            return {};
        }
    }
    return {};
}

void DemoFailover::look_for_leader() {
    if (clock_.monotonic_us() - asked_at_us_ < ask_for_leader_every_us) return;
    asked_at_us_ = clock_.monotonic_us();
    const auto living = std::ranges::find(watched_, Phase::up, &Watched::phase);
    if (living == watched_.end()) return;
    Client client({nodes_[static_cast<std::size_t>(living - watched_.begin())].address(), ""});
    client.set_read_timeout_ms(failover_question_ms);
    const Result<ClusterReport> cluster = parse_cluster(client.get("/v1/cluster").answer.body);
    if (!cluster || !cluster.value().accepts_writes()) return;
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
        if (i == leader_ || OwnNodes::name_of(i) != cluster.value().leader) continue;
        leader_ = i;
        say(cluster.value().leader + " is the new leader.");
        is_whole_ = false;  // the command that kills the leader has changed
    }
    if (is_whole_ || std::ranges::any_of(watched_, [](const Watched& node) { return node.phase != Phase::up; })) return;
    is_whole_ = true;
    say(concat("All three nodes are up. To kill the leader, ", OwnNodes::name_of(leader_), ": ", kill_command(), "\n"));
}

Status DemoFailover::look(const DemoAcknowledged& acknowledged) {
    if (acknowledged.at_us != last_write_us_) {
        const std::int64_t gap_us = last_write_us_ == 0 ? 0 : acknowledged.at_us - last_write_us_;
        // A request that waited through the election is answered before the loss is noticed: its gap counts too.
        const std::int64_t longest_us = std::max(gap_us, std::exchange(last_gap_us_, gap_us));
        last_write_us_ = acknowledged.at_us;
        if (std::exchange(is_write_awaited_, false))
            say("Writes continue. Longest pause: " + people_duration_ms(static_cast<double>(longest_us) / 1000) + ".");
    }
    for (std::size_t i = 0; i < nodes_.size(); ++i)
        TRY(look_at(i, acknowledged));
    look_for_leader();
    return {};
}

}  // namespace weir::cli

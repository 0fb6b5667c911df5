// The part of Controller that carries out an operator's commands: any node takes one, and the leader acts on it.
#include "cluster/controller.h"
#include "obs/log.h"

#include <algorithm>
#include <future>
#include <utility>

namespace weir::cluster {
namespace {

constexpr std::chrono::milliseconds command_max{5'000};
constexpr const char* replica_cost =
    "A replica stores everything, and the leader sends it every event: it adds capacity for queries, and costs the "
    "leader as much bandwidth as a follower.";

// A node that is not there has no name.
NodeState state_of(const ClusterState& state, const std::string& name) {
    const auto at = std::ranges::find(state.nodes, name, &NodeState::name);
    return at == state.nodes.end() ? NodeState() : *at;
}

bool is_add(const Command& command) {
    return command.kind == Command::Kind::add_replica || command.kind == Command::Kind::add_voter;
}

}  // namespace

Result<std::string> Controller::run(const Command& command, const ReadState& other_shard) {
    const ReadState read = other_shard ? other_shard : ReadState([this] { return *state(); });
    const auto may_write = [&] { return other_shard ? Status() : write_health()->may_write; };
    if (!is_add(command) && state_of(read(), command.node).name.empty())
        return make_error(Errc::not_found, "there is no node ", command.node, " in this cluster: see `weir node ls`");
    Status sent;
    (void)wait_until(
        [&] {
            sent = send_to_leader(command, other_shard ? read().leader : leader_name());
            if (sent) return true;
            const Errc code = sent.error().code;
            if (code == Errc::not_leader) return !may_write();  // else an election is running
            return code != Errc::overloaded && (code != Errc::not_found || !is_add(command));  // it may be starting
        },
        command_max);
    if (const Status writes = may_write(); !sent && sent.error().code == Errc::not_leader && !writes) {
        Error error = writes.error();
        if (command.kind != Command::Kind::lead && error.code == Errc::not_leader) {
            error.detail +=
                ". If a majority is lost for good, run `weir backup create` against a node that is left, "
                "stop it, and run `weir node force-reconfigure` on its data directory";
        }
        return error;
    }
    TRY(std::move(sent));
    return wait_for_effect(command, read);
}

Result<std::string> Controller::wait_for_effect(const Command& command, const ReadState& read) {
    const std::string& name = command.node;
    const auto node = [&] { return state_of(read(), name); };
    Error unconfirmed{Errc::timed_out, "the leader has not confirmed the change: run the command again"};
    if (command.kind == Command::Kind::remove) {
        const auto is_gone = [&] { return node().name.empty(); };
        // A node cannot wait for its own removal, because that ends it.
        const auto is_leaving = [&] { return node().change == NodeChange::leaving; };
        if (wait_until([&] { return is_gone() || (name == options_.hello.node && is_leaving()); }, command_max) &&
            is_gone())
            return name + " has left the cluster, and stops if it runs";
        if (!is_leaving()) return unconfirmed;
        return name + " leaves as soon as three other nodes vote, and then stops; `weir node ls` shows the progress";
    }
    if (is_add(command)) {
        const auto is_done = [&] {
            const NodeState now = node();
            return !now.name.empty() && now.change == NodeChange::none &&
                   (now.is_voter || command.kind != Command::Kind::add_voter);
        };
        const bool has_ended = wait_until(is_done, command_max);
        if (node().name.empty()) return unconfirmed;
        if (has_ended && node().is_voter) return name + " votes";
        if (has_ended) return name + " is a replica. " + replica_cost;
        const std::string copying = name + " is getting a copy of the data; `weir node ls` shows the progress. ";
        return copying + (command.kind == Command::Kind::add_voter ? "It votes once it has caught up." : replica_cost);
    }
    if (command.kind == Command::Kind::lead) {
        if (wait_until([&] { return read().leader == name; }, command_max)) return name + " is the leader";
        return make_error(Errc::timed_out, name,
                          " has not become the leader: see its lag in `weir status`, and try again");
    }
    if (state_of(read(), name).last_contact_ms >= 0 &&
        wait_until([&] { return state_of(read(), name).role != NodeRole::away; }, hand_over_max))
        return name + " gets a copy of the data and then votes again; `weir status` shows its progress";
    return concat("the old data directory of ", name, " is no longer a member: start ", name, " with an empty one");
}

Status Controller::send_to_leader(const Command& command, const std::string& leader) {
    if (leader.empty()) return Error{Errc::not_leader, "the nodes are electing a leader: try again"};
    if (leader != options_.hello.node) {
        const std::string bytes = static_cast<char>(command.kind) + command.node;
        TRY(peers_.ask(leader, link_message(LinkKind::command, bytes), command_max));
        return {};
    }
    const auto done = std::make_shared<std::promise<Status>>();
    auto future = done->get_future();
    post([this, command, done] { carry_out(command, [done](Status status) { done->set_value(std::move(status)); }); });
    if (future.wait_for(command_max) == std::future_status::ready) return future.get();
    return Error{Errc::timed_out, "the leader did not answer in time"};
}

// Call: kind u8 | the node's name.
void Controller::called(const IncomingCall& call) {
    post([this, call] {
        const auto answer = [this, call](const Status& status) {
            peers_.links().answer(call, status ? Result<std::string>(std::string()) : status.error());
        };
        const std::string& bytes = call.request.bytes;
        if (bytes.empty()) return answer(Error{Errc::invalid_argument, "an empty command"});
        carry_out({static_cast<Command::Kind>(bytes[0]), bytes.substr(1)}, answer);
    });
}

void Controller::change_roster(const ClusterView& cluster_view, const Command& command,
                               const std::function<void(Status)>& done) {
    Result<Roster> roster = cluster_view.roster_after(command);
    if (!roster) return done(roster.error());
    if (roster.value() == cluster_view.roster) return done({});
    const auto proposed = [done, command](Status status) {
        if (status)
            obs::log(obs::Level::info, is_add(command) ? "node_added" : "node_leaves", {{"node", command.node}});
        // Another step of a change is under way, which takes a moment.
        if (!status && status.error().code == Errc::conflict) status = Error{Errc::overloaded, status.error().detail};
        done(std::move(status));
    };
    shard_.load()->tell(replica::message::Change{
        replica::message::Change::Kind::roster, {}, proposed, std::move(roster).value(), cluster_view.members});
}

void Controller::carry_out(const Command& command, const std::function<void(Status)>& done) {
    shard::LocalShard* shard = shard_;
    if (shard == nullptr || !shard->raft().leads()) return done(Error{Errc::not_leader, "another node leads now"});
    const ClusterView cluster_view = take_view();
    if (command.kind > Command::Kind::remove) return done(Error{Errc::unsupported, "the leader runs an older version"});
    if (is_add(command) || command.kind == Command::Kind::remove) return change_roster(cluster_view, command, done);
    const std::string& name = command.node;
    const SeenNode* node = cluster_view.node(name);
    if (node == nullptr) return done(make_error(Errc::not_found, "the leader does not know a node ", name));
    const auto* member = cluster_view.member(name);
    if (command.kind == Command::Kind::lead) {
        if (name == cluster_view.self) return done({});
        const std::string problem = state_of(cluster_view.state(), name).problem;
        if (node->role != Role::voter)
            return done(make_error(Errc::conflict, name, " cannot lead, because it is a replica or is leaving"));
        if (!cluster_view.is_working(*node) || !problem.empty())
            return done(make_error(Errc::conflict, name, " cannot lead now: ", problem));
        return hand_over(member->id, "an operator asked for it", done);
    }
    if (member == nullptr || !cluster_view.members.is_voter(member->id))
        return done({});  // an empty node may join already
    if (node->is_reachable && cluster_view.is_voter(*node) && node->lost_up_to.value == 0) {
        return done(make_error(Errc::conflict, name,
                               " is running and has its data, so there is nothing to replace. To "
                               "replace its machine or disk, stop it first"));
    }
    // The one voter that was left would hold the only copy of what it acknowledges.
    if (cluster_view.members.voters.size() < voters_min) {
        return done(make_error(Errc::conflict,
                               "another node is still being added or replaced, and the cluster cannot do "
                               "without ",
                               name, " until that one votes: start ", name, " with its data"));
    }
    obs::log(obs::Level::warning, "node_replaced", {{"node", name}});
    shard->tell(replica::message::Change{replica::message::Change::Kind::remove, *member, done});
}

}  // namespace weir::cluster

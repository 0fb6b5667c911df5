// /v1/cluster: the nodes and their roles, and what an operator can ask of them. /v1/backup: a copy of a node's data.
#include "base/json_text.h"
#include "cluster/shards.h"
#include "cluster/token_secrets.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "record/time.h"
#include "shard/copy.h"
#include "sql/stream_defaults.h"
#include "statement/freshness.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <future>
#include <vector>

namespace weir::http {
namespace {

constexpr std::chrono::seconds copy_answer_max{30};

cluster::ClusterState cluster_state(const RouteContext& context) {
    if (context.options.cluster_state) return context.options.cluster_state();
    const std::string& name = context.options.node_id;
    return {name,
            {{name, context.address, cluster::NodeRole::leader, context.options.version,
              context.parts.catalog.home().visible().value}}};
}

std::vector<cluster::ShardState> shard_states(const RouteContext& context) {
    if (context.options.shards != nullptr)
        return cluster::with_token_secret_warnings(*context.options.shards->states());
    cluster::ShardState alone{context.parts.catalog.home().id(), cluster::Availability::ready};
    alone.cluster = cluster_state(context);
    alone.count(*context.parts.catalog.snapshot());
    return {alone};
}

// The shard that is worst off decides.
std::string outlook_of_all(const std::vector<cluster::ShardState>& shards) {
    const auto margin = [](const cluster::ShardState& one) {
        return one.state == cluster::Availability::forming ? INT64_MAX
               : one.state == cluster::Availability::ready ? std::int64_t{one.cluster.spare_voters}
                                                           : -1;
    };
    const cluster::ShardState& worst = *std::ranges::min_element(shards, {}, margin);
    if (shards.size() == 1 || margin(worst) > 0) return worst.cluster.outlook;
    return concat("Shard ", worst.id.value, ": ", worst.cluster.outlook);
}

// `own`: the shard of this node. Of the others it knows only what their nodes have applied.
void append_shard(std::string& out, const cluster::ShardState& state, const shard::Handle& own, bool shows_counts) {
    std::uint64_t committed = own.committed().value, visible = own.visible().value;
    if (state.id != own.id()) {
        committed = visible = 0;
        for (const cluster::NodeState& node : state.cluster.nodes) {
            committed = std::max(committed, node.applied + node.lag_entries);
            visible = std::max(visible, node.applied);
        }
    }
    append_comma(out);
    out += '{';
    append_members(out, {{"shard", state.id.value}, {"leader", state.cluster.leader}});
    append_flag(out, "ready", state.id == own.id() ? own.ready() : state.state == cluster::Availability::ready);
    append_members(out, {{"committed", committed}, {"visible", visible}, {"state", enum_name(state.state)}});
    const auto away = std::ranges::count(state.cluster.nodes, cluster::NodeRole::away, &cluster::NodeState::role);
    if (shows_counts && away < std::ssize(state.cluster.nodes))
        append_members(out, {{"streams", state.streams}, {"views", state.views}});
    if (state.is_held) append_flag(out, "held", true);
    if (!state.problem.empty()) append_member(out, "problem", state.problem);
    out += '}';
}

void append_node(std::string& out, const cluster::NodeState& node, bool names_streams) {
    append_comma(out);
    out += '{';
    append_members(
        out,
        {{"name", node.name}, {"role", enum_name(node.role)}, {"address", node.address}, {"version", node.version}});
    append_members(out, {{"applied", node.applied}, {"lag_entries", node.lag_entries}, {"lag_ms", node.lag_ms}});
    append_members(out, {{"last_contact_ms", node.last_contact_ms}, {"voter", node.is_voter}});
    if (!node.version.empty()) {
        append_member(out, "format", static_cast<std::int64_t>(node.format));
        append_member(out, "format_max", static_cast<std::int64_t>(node.format_max));
    }
    if (!node.problem.empty()) append_member(out, "problem", node.problem);
    if (node.change != cluster::NodeChange::none) append_member(out, "change", enum_name(node.change));
    if (!node.warning.empty()) append_member(out, "warning", node.warning);
    if (node.scrub.is_running) append_flag(out, "scrubbing", true);
    if (node.scrub.finished_at_ms > 0)
        append_member(out, "scrubbed_at", record::format_rfc3339(node.scrub.finished_at_ms));
    if (names_streams && !node.scrub.damage.empty()) append_member(out, "damage", node.scrub.damage);
    append_members(out, {{"number", node.number}, {"shard", node.shard.value}});
    out += '}';
}

// For the page, which offers only what its user may do.
void append_caller(std::string& out, const Call& call) {
    const auth::Caller& caller = call.caller;
    out += ",\"caller\":{";
    append_members(out, {{"name", caller.name}, {"role", auth::role_name(caller.role)}});
    if (caller.streams.is_limited()) out += ",\"streams\":" + json_strings(caller.streams.patterns());
    const auth::Login* login = caller.login ? auth::find_login(call.rules->logins, *caller.login) : nullptr;
    if (login != nullptr && !login->user.empty()) append_member(out, "user", login->user);
    append_members(out, {{"manages_keys", caller.manages_keys()}, {"logged_in", login != nullptr}});
    out += '}';
}

Result<Answer> run_cluster_command(const RouteContext& context, const cluster::Command& command) {
    if (!context.options.cluster_command)
        return Error{Errc::conflict, "this is a single node: the command is for a cluster"};
    const std::string message = TRY(context.options.cluster_command(command));
    return json_answer({{"message", message}});
}

// 202: the copy is being prepared.
Result<Answer> copy_answer(Result<std::string> piece, const std::string& fields) {
    if (!piece && piece.error().code != Errc::building) return piece.error();
    return Answer{piece ? 200 : 202, "application/octet-stream", fields, piece ? std::move(piece).value() : ""};
}

}  // namespace

Result<Answer> handle_cluster(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    const shard::Handle& shard = context.parts.catalog.home();
    const std::vector<cluster::ShardState> shards = shard_states(context);
    const cluster::ClusterState& state = std::ranges::find(shards, shard.id(), &cluster::ShardState::id)->cluster;
    std::string out = "{\"nodes\":[";
    bool is_highly_available = true;
    for (const cluster::ShardState& one : shards) {
        is_highly_available =
            is_highly_available && (one.cluster.is_highly_available || one.state == cluster::Availability::forming);
        for (const cluster::NodeState& node : one.cluster.nodes)
            append_node(out, node, !call.caller.streams.is_limited());
    }
    out += ']';
    append_members(out, {{"node", context.options.node_id}, {"leader", state.leader}});
    append_members(out, {{"highly_available", is_highly_available}, {"outlook", outlook_of_all(shards)}});
    if (shards.size() > 1) append_member(out, "id", context.options.shards->home_id());
    append_member(out, "default_retain",
                  record::format_duration(sql::stream_retain_ms(context.parts.catalog.retain_setting_ms())));
    append_member(out, "format", static_cast<std::int64_t>(state.format));
    if (!state.format_waits_for.empty()) append_member(out, "format_waits_for", state.format_waits_for);
    std::vector<std::string> waiting = state.waiting;
    for (const cluster::ShardState& one : shards)
        for (const cluster::NodeState& node : one.cluster.nodes)
            std::erase(waiting, node.name);
    out += ",\"waiting\":" + json_strings(waiting) + ",\"elections\":[";
    for (const cluster::Election& one : state.elections) {
        const std::string time = record::format_rfc3339(one.at_ms);
        append_object(out, {{"time", time}, {"term", one.term}, {"leader", one.leader}, {"reason", one.reason}});
    }
    out += "],\"shards\":[";
    for (const cluster::ShardState& one : shards)
        append_shard(out, one, shard, !call.caller.streams.is_limited());
    out += ']';
    append_members(out, {{"label", call.rules->label}, {"colour", call.rules->colour}});
    append_flag(out, "page_reads_only", call.rules->page_reads_only);
    if (!call.caller.name.empty()) append_caller(out, call);
    return Answer{.body = out + "}\n"};
}

Result<Answer> handle_add_node(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {"vote", "shard"}));
    using Kind = cluster::Command::Kind;
    cluster::Command command{TRY(flag_parameter(parameters, "vote")) ? Kind::add_voter : Kind::add_replica,
                             call.parameter};
    if (const auto said = parameter(parameters, "shard")) {
        const auto number = parse_unsigned(*said, UINT16_MAX);
        if (!number) return bad_input("shard is the number of a shard");
        command.shard = ShardId(static_cast<std::uint16_t>(*number));
    }
    return run_cluster_command(context, command);
}

Result<Answer> handle_add_shard(const RouteContext& context, const Call&, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {"nodes"}));
    return run_cluster_command(
        context, {cluster::Command::Kind::add_shard, std::string(parameter(parameters, "nodes").value_or(""))});
}

Result<Answer> handle_remove_shard(const RouteContext& context, const Call& call, const Parameters& parameters,
                                   Reply&) {
    TRY(check_known(parameters, {"force"}));
    const bool forces = TRY(flag_parameter(parameters, "force"));
    const auto number = parse_unsigned(call.parameter, UINT16_MAX);
    if (!number) return bad_input("a shard is named by its number");
    using Kind = cluster::Command::Kind;
    return run_cluster_command(
        context, {forces ? Kind::forget_shard : Kind::remove_shard, {}, ShardId(static_cast<std::uint16_t>(*number))});
}

Result<Answer> handle_remove_node(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    return run_cluster_command(context, {cluster::Command::Kind::remove, call.parameter});
}

Result<Answer> handle_replace_node(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    return run_cluster_command(context, {cluster::Command::Kind::replace, call.parameter});
}

Result<Answer> handle_lead(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    return run_cluster_command(context, {cluster::Command::Kind::lead, call.parameter});
}

Result<Answer> handle_scrub(const RouteContext& context, const Call&, const Parameters& parameters, Reply&) {
    TRY(check_known(parameters, {"give_up"}));
    const bool gives_up = TRY(flag_parameter(parameters, "give_up"));
    if (!context.options.scrub) return Error{Errc::conflict, "this server has no scrub"};
    const cluster::ClusterState state = cluster_state(context);
    const auto may_heal = [](const cluster::NodeState& node) { return node.scrub.damaged_files == 0; };
    if (gives_up && state.nodes.size() > 1 &&
        (state.leader != context.options.node_id || std::ranges::any_of(state.nodes, may_heal)))
        return Error{Errc::conflict,
                     "a cluster heals itself. Only if all its nodes stay damaged, run this against the leader"};
    context.options.scrub(gives_up ? shard::ScrubAsk::to_give_up : shard::ScrubAsk::by_operator);
    return json_answer({{"message", "the scrub has started; `weir node ls` and sys.nodes show what it finds"}});
}

// The body and the answer are those of shard::CopyRequest. `node`: whose copy, for a shard other than this node's.
Result<Answer> handle_backup(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    if (const auto node = parameter(parameters, "node"); node && *node != context.options.node_id) {
        if (context.options.shards == nullptr) return Error{Errc::conflict, "this is a single node"};
        return copy_answer(
            context.options.shards->ask(*node, cluster::ShardCall::copy, std::string(call.body), copy_answer_max), {});
    }
    TRY(statement::check_ready(context.statements));
    // A backup has what any node acknowledged before it. Without a majority it has this node's whole log, and
    // the answer says so.
    auto request = shard::CopyRequest::decode(call.body);
    const bool opens = request && request.value().kind == shard::CopyRequest::Kind::open;
    const statement::Freshness freshness =
        opens ? statement::catch_up_with_leader(context.statements) : statement::Freshness();
    if (freshness.is_behind) return Answer{202, "application/octet-stream"};
    if (opens)
        request.value().kind =
            freshness.stale_ms ? shard::CopyRequest::Kind::open_with_log : shard::CopyRequest::Kind::open_backup;
    const auto answered = std::make_shared<std::promise<Result<std::string>>>();
    auto future = answered->get_future();
    context.parts.catalog.home().ask_for_copy(
        opens ? request.value().encode() : std::string(call.body),
        [answered](Result<std::string> bytes) { answered->set_value(std::move(bytes)); });
    if (future.wait_for(copy_answer_max) != std::future_status::ready)
        return Error{Errc::overloaded, "the server's disk did not deliver a part of the backup in time"};
    return copy_answer(future.get(), freshness_fields(freshness));
}

}  // namespace weir::http

// /v1/cluster: the nodes and their roles, and what an operator can ask of them. /v1/backup: a copy of this node's data.
#include "http/detail/call.h"
#include "http/detail/json_text.h"
#include "http/detail/read_wait.h"
#include "record/time.h"
#include "shard/copy.h"

#include <chrono>
#include <future>

namespace weir::http {
namespace {

constexpr std::chrono::seconds copy_answer_max{30};

cluster::ClusterState cluster_state(const RouteContext& context) {
    if (context.options.cluster_state) return context.options.cluster_state();
    const std::string& name = context.options.node_id;
    return {name,
            {{name, context.address, "leader", context.options.version, context.parts.catalog.home().visible().value}}};
}

void append_node(std::string& out, const cluster::NodeState& node) {
    append_comma(out);
    out += '{';
    append_member(out, "name", node.name);
    append_member(out, "role", node.role);
    append_member(out, "address", node.address);
    append_member(out, "version", node.version);
    append_member(out, "applied", static_cast<std::int64_t>(node.applied));
    append_member(out, "lag_entries", static_cast<std::int64_t>(node.lag_entries));
    append_member(out, "lag_ms", node.lag_ms);
    append_member(out, "last_contact_ms", node.last_contact_ms);
    append_flag(out, "voter", node.is_voter);
    if (!node.version.empty()) {
        append_member(out, "format", static_cast<std::int64_t>(node.format));
        append_member(out, "format_max", static_cast<std::int64_t>(node.format_max));
    }
    if (!node.problem.empty()) append_member(out, "problem", node.problem);
    if (!node.change.empty()) append_member(out, "change", node.change);
    if (!node.warning.empty()) append_member(out, "warning", node.warning);
    append_member(out, "number", std::int64_t{node.number});
    out += '}';
}

Answer run_node_command(const RouteContext& context, const Call& call, cluster::Command::Kind kind) {
    if (!context.options.cluster_command)
        return refused({Errc::conflict, "this is a single node: the command is for a cluster"});
    const auto done = context.options.cluster_command({kind, call.parameter});
    if (!done) return refused(done.error());
    Answer answer{.body = "{"};
    append_member(answer.body, "message", done.value());
    answer.body += "}\n";
    return answer;
}

}  // namespace

std::string leader_name(const RouteContext& context) {
    return cluster_state(context).leader;
}

Answer handle_cluster(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    const shard::Handle& shard = context.parts.catalog.home();
    const cluster::ClusterState state = cluster_state(context);
    Answer answer;
    std::string& out = answer.body;
    out += "{\"nodes\":[";
    for (const cluster::NodeState& node : state.nodes)
        append_node(out, node);
    out += ']';
    append_member(out, "node", context.options.node_id);
    append_member(out, "leader", state.leader);
    append_flag(out, "highly_available", state.is_highly_available);
    append_member(out, "outlook", state.outlook);
    append_member(out, "format", static_cast<std::int64_t>(state.format));
    if (!state.format_waits_for.empty()) append_member(out, "format_waits_for", state.format_waits_for);
    out += ",\"waiting\":[";
    for (const std::string& name : state.waiting) {
        append_comma(out);
        out += '"' + name + '"';  // a node's name needs no escapes
    }
    out += ']';
    out += ",\"elections\":[";
    for (const cluster::Election& election : state.elections) {
        append_comma(out);
        out += '{';
        append_member(out, "time", record::format_rfc3339(election.at_ms));
        append_member(out, "term", static_cast<std::int64_t>(election.term));
        append_member(out, "leader", election.leader);
        append_member(out, "reason", election.reason);
        out += '}';
    }
    out += "],\"shards\":[{";
    append_member(out, "shard", shard.id().value);
    append_member(out, "leader", state.leader);
    append_flag(out, "ready", shard.ready());
    append_member(out, "committed", static_cast<std::int64_t>(shard.committed().value));
    append_member(out, "visible", static_cast<std::int64_t>(shard.visible().value));
    out += "}]";
    append_member(out, "label", call.rules->label);
    append_member(out, "colour", call.rules->colour);
    append_flag(out, "page_reads_only", call.rules->page_reads_only);
    out += "}\n";
    return answer;
}

Answer handle_add_node(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    if (auto problem = check_known(parameters, {"vote"})) return answer_of(*problem);
    const std::string_view vote = parameter(parameters, "vote").value_or("false");
    if (vote != "true" && vote != "false") return answer_of(bad_parameter("vote is true or false"));
    using Kind = cluster::Command::Kind;
    return run_node_command(context, call, vote == "true" ? Kind::add_voter : Kind::add_replica);
}

Answer handle_remove_node(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    return run_node_command(context, call, cluster::Command::Kind::remove);
}

Answer handle_replace_node(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    return run_node_command(context, call, cluster::Command::Kind::replace);
}

Answer handle_lead(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    return run_node_command(context, call, cluster::Command::Kind::lead);
}

// The body and the answer are those of shard::CopyRequest. 202: the copy is being prepared.
Answer handle_backup(const RouteContext& context, const Call& call, const Parameters&, Reply&) {
    if (const Status ready = check_ready(context); !ready) return refused(ready.error());
    // A backup has what any node acknowledged before it. Without a majority it has this node's whole log, and
    // the answer says so.
    auto request = shard::CopyRequest::decode(call.body);
    const bool opens = request && request.value().kind == shard::CopyRequest::Kind::open;
    const std::string staleness = opens ? catch_up_with_leader(context) : "";
    if (staleness.starts_with("X-Behind")) return {202, "application/octet-stream"};
    if (!staleness.empty()) request.value().kind = shard::CopyRequest::Kind::open_with_log;
    const auto answered = std::make_shared<std::promise<Result<std::string>>>();
    auto future = answered->get_future();
    context.parts.catalog.home().ask_for_copy(
        staleness.empty() ? std::string(call.body) : request.value().encode(),
        [answered](Result<std::string> bytes) { answered->set_value(std::move(bytes)); });
    if (future.wait_for(copy_answer_max) != std::future_status::ready)
        return refused({Errc::overloaded, "the server's disk did not deliver a part of the backup in time"});
    Result<std::string> bytes = future.get();
    if (!bytes && bytes.error().code != Errc::building) return refused(bytes.error());
    return {bytes ? 200 : 202, "application/octet-stream", staleness, bytes ? std::move(bytes).value() : std::string()};
}

}  // namespace weir::http

#include "cluster/shard_status.h"

#include "base/message.h"
#include "cluster/hello.h"
#include "definitions/archive_objects.h"

namespace weir::cluster {
namespace {

// An enum travels as its name. A name that only a newer program knows is read as `unknown`.
template <NamedEnum Enum>
void named_field(auto& wire, auto& field, Enum unknown) {
    wire.coded(
        field, [](Enum value) { return std::string(enum_name(value)); },
        [unknown](const std::string& name) { return Result<Enum>(parse_enum<Enum>(name).value_or(unknown)); });
}

void node_state_fields(auto& wire, auto& node) {
    wire(node.name, node.address);
    named_field(wire, node.role, NodeRole::away);
    wire(node.version, node.problem);
    named_field(wire, node.change, NodeChange::joining);
    wire(node.warning, node.kafka);
    wire(node.lag_ms, node.last_contact_ms, node.started_at_ms, node.clock_offset_ms, node.applied, node.lag_entries);
    wire(node.is_voter, node.format, node.format_max, node.number, node.holds_format, node.sqlite);
}

std::string encode_node_state(const NodeState& node) {
    std::string bytes;
    MessageWriter out(bytes);
    node_state_fields(out, node);
    shard::scrub_fields(out, node.scrub);
    out(node.token_secret_print);
    return bytes;
}

Result<NodeState> decode_node_state(std::string_view bytes) {
    MessageReader in(bytes);
    NodeState node;
    node_state_fields(in, node);
    // Version 0.9 leaves out the last fields if they have their defaults.
    if (in.goes_on()) shard::scrub_fields(in, node.scrub);
    if (in.goes_on()) in(node.token_secret_print);
    if (!in.ok() || !is_node_name(node.name)) return Error{Errc::corrupt, "the state of a node cannot be read"};
    return node;
}

void shard_status_fields(auto& wire, auto& status) {
    auto& state = status.state;
    wire(status.cluster_id, status.home_id, status.directory_print);
    wire.coded(status.shards, encode_shards, decode_shards);
    wire(state.id);
    named_field(wire, state.state, Availability::unavailable);
    wire(state.problem, state.cluster.leader, state.cluster.outlook);
    wire(state.streams, state.views, state.cluster.spare_voters, state.cluster.format);
    wire.list(state.cluster.nodes, [&](auto& node) { wire.coded(node, encode_node_state, decode_node_state); });
    wire(status.hash_seed);
    for (auto& count : status.events)
        wire(count);
    wire(state.is_held);
}

}  // namespace

void ShardState::count(const apply::Definitions& definitions) {
    streams = static_cast<std::uint32_t>(definitions.streams.size());
    is_held = apply::is_held(*definitions.objects);
    views = 0;
    for (const auto& flow : definitions.views)
        if (flow.value->kind == apply::FlowKind::view) views++;
}

std::string ShardStatus::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    shard_status_fields(out, *this);
    return bytes;
}

Result<ShardStatus> ShardStatus::decode(std::string_view bytes) {
    MessageReader in(bytes);
    ShardStatus status;
    shard_status_fields(in, status);
    TRY(Status(in.status()));
    status.state.cluster.is_highly_available = status.state.cluster.spare_voters > 0;
    for (NodeState& node : status.state.cluster.nodes)
        node.shard = status.state.id;
    if (!in.ok() || !is_random_id(status.cluster_id) || !is_random_id(status.home_id))
        return Error{Errc::corrupt, "the status of a shard cannot be read"};
    return status;
}

}  // namespace weir::cluster

#include "cluster/shard_status.h"

#include "base/wire.h"
#include "cluster/hello.h"

namespace weir::cluster {
namespace {

std::string encode_node_state(const NodeState& node) {
    std::string bytes;
    WireWriter out(bytes);
    for (const std::string* text : {&node.name, &node.address, &node.role, &node.version, &node.problem, &node.change,
                                    &node.warning, &node.kafka})
        out.bytes(*text);
    for (const std::int64_t number : {node.lag_ms, node.last_contact_ms, node.started_at_ms, node.clock_offset_ms})
        out.i64(number);
    out.u64(node.applied);
    out.u64(node.lag_entries);
    out.u8(node.is_voter ? 1 : 0);
    out.u32(static_cast<std::uint32_t>(node.format));
    out.u32(static_cast<std::uint32_t>(node.format_max));
    out.u32(node.number);
    out.u8(node.holds_format ? 1 : 0);
    out.bytes(node.sqlite);
    return bytes;
}

Result<NodeState> decode_node_state(std::string_view bytes, ShardId shard) {
    WireReader in(bytes);
    NodeState node;
    for (std::string* text : {&node.name, &node.address, &node.role, &node.version, &node.problem, &node.change,
                              &node.warning, &node.kafka})
        *text = in.bytes();
    for (std::int64_t* number : {&node.lag_ms, &node.last_contact_ms, &node.started_at_ms, &node.clock_offset_ms})
        *number = in.i64();
    node.applied = in.u64();
    node.lag_entries = in.u64();
    node.is_voter = in.u8() != 0;
    node.format = static_cast<Format>(in.u32());
    node.format_max = static_cast<Format>(in.u32());
    node.number = in.u32();
    if (in.ok() && !in.at_end()) {  // version 0.2 ends before this
        node.holds_format = in.u8() != 0;
        node.sqlite = in.bytes();
    }
    node.shard = shard;
    if (!in.ok() || !is_node_name(node.name)) return Error{Errc::corrupt, "the state of a node cannot be read"};
    return node;
}

}  // namespace

void ShardState::count(const apply::Definitions& definitions) {
    streams = static_cast<std::uint32_t>(definitions.streams.size());
    views = 0;
    for (const auto& flow : definitions.views)
        if (flow.value->kind == apply::FlowKind::view) views++;
}

std::string ShardStatus::encode() const {
    std::string bytes;
    WireWriter out(bytes);
    out.bytes(cluster_id);
    out.bytes(home_id);
    out.u64(directory_print);
    out.bytes(encode_shards(shards));
    out.u16(state.id.value);
    for (const std::string* text : {&state.state, &state.problem, &state.cluster.leader, &state.cluster.outlook})
        out.bytes(*text);
    out.u32(state.streams);
    out.u32(state.views);
    out.u32(state.cluster.spare_voters);
    out.u32(static_cast<std::uint32_t>(state.cluster.format));
    out.u32(static_cast<std::uint32_t>(state.cluster.nodes.size()));
    for (const NodeState& node : state.cluster.nodes)
        out.bytes(encode_node_state(node));
    out.u64(hash_seed);
    for (const std::uint64_t count : events)
        out.u64(count);
    return bytes;
}

Result<ShardStatus> ShardStatus::decode(std::string_view bytes) {
    WireReader in(bytes);
    ShardStatus status{std::string(in.bytes()), std::string(in.bytes()), in.u64()};
    status.shards = TRY(decode_shards(in.bytes()));
    ShardState& told = status.state;
    told.id = ShardId(in.u16());
    for (std::string* text : {&told.state, &told.problem, &told.cluster.leader, &told.cluster.outlook})
        *text = in.bytes();
    told.streams = in.u32();
    told.views = in.u32();
    told.cluster.spare_voters = in.u32();
    told.cluster.is_highly_available = told.cluster.spare_voters > 0;
    told.cluster.format = static_cast<Format>(in.u32());
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); left--)
        told.cluster.nodes.push_back(TRY(decode_node_state(in.bytes(), told.id)));
    status.hash_seed = in.u64();
    for (std::uint64_t& count : status.events)
        count = in.u64();
    if (!in.ok() || !is_random_id(status.cluster_id) || !is_random_id(status.home_id))
        return Error{Errc::corrupt, "the status of a shard cannot be read"};
    return status;
}

}  // namespace weir::cluster

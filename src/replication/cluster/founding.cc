#include "cluster/founding.h"

#include "base/text.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace weir::cluster {
namespace {

constexpr const char* start_empty = "stop the node, move its data directory away and start it with an empty one";

// A node that has lost its data has forgotten its votes and what it acknowledged, so an operator has to readmit it.
std::string readmit(std::string_view name) {
    return concat("run `weir node replace ", name, "` against one of the other nodes");
}

// The latest entry for this name in any node's log: raft ids are never reused and only grow. Null: there is none.
const KnownMember* newest(std::string_view name, const std::string& cluster_id, const Hello& own,
                          const std::vector<PeerStatus>& peers) {
    const KnownMember* found = nullptr;
    const auto look = [&](const Hello& hello) {
        if (hello.cluster_id != cluster_id) return;
        for (const KnownMember& entry : hello.membership) {
            if (entry.name == name && (found == nullptr || entry.raft_id > found->raft_id)) found = &entry;
        }
    };
    look(own);
    for (const PeerStatus& peer : peers) {
        if (peer.hello != nullptr) look(*peer.hello);
    }
    return found;
}

Decision refuse(std::string why) {
    return {Decision::Act::refuse, {}, {std::move(why)}};
}
Decision wait_for(std::string why) {
    return {Decision::Act::wait, {}, {std::move(why)}};
}

Decision decide_as_member(const Hello& own, const std::vector<PeerStatus>& peers) {
    const std::string& name = own.node;
    for (const KnownMember& entry : own.membership) {
        if (entry.directory_id == own.directory_id && entry.name != name)
            return refuse(concat("this data directory belongs to ", entry.name, ", but the node was started as ", name,
                                 ": start it with --node-id ", entry.name, ", or give ", name, " its own directory"));
    }
    const KnownMember* entry = newest(name, own.cluster_id, own, peers);
    if (entry != nullptr && entry->directory_id != own.directory_id)
        return refuse(name +
                      " has been replaced, and this is its old data directory, which must not vote any more: "
                      "restore the directory that replaced it");
    return {Decision::Act::serve};
}

// `member` is in a cluster, and this node is not.
Decision decide_to_join(const Hello& own, const std::vector<PeerStatus>& peers, const PeerStatus& member) {
    const std::string& cluster_id = member.hello->cluster_id;
    for (const PeerStatus& peer : peers) {
        if (peer.hello == nullptr || peer.hello->cluster_id.empty() || peer.hello->cluster_id == cluster_id) continue;
        return wait_for(concat(
            member.name, " and ", peer.name,
            " belong to different clusters: check the list of nodes, or choose one cluster and for the other node, ",
            start_empty));
    }
    if (!own.is_empty)
        return refuse(concat(own.node, " has data of its own, and ", member.name,
                             " is already in a cluster. To let this node join, ", start_empty,
                             ". Its data is not added to the cluster"));
    std::vector<PeerStatus> current = peers;  // a node that is gone may have missed the removal of the old directory
    if (member.is_connected) std::erase_if(current, [](const PeerStatus& peer) { return !peer.is_connected; });
    const KnownMember* entry = newest(own.node, cluster_id, own, current);
    if (entry != nullptr && entry->directory_id != own.directory_id)
        return wait_for(
            concat("the data directory of this node is new, but ", own.node,
                   " is a member of the cluster with another one. Start it with the old directory. If that is lost, ",
                   readmit(own.node)));
    if (!member.is_connected) return wait_for(member.name + " is in the cluster: " + member.last_error);
    return {Decision::Act::join, member.name};
}

}  // namespace

std::string Decision::text() const {
    return join_with(reasons, "\n");
}

Decision decide_founding(const Hello& own, const std::vector<PeerStatus>& peers) {
    if (!own.cluster_id.empty()) return decide_as_member(own, peers);

    // Prefer a connected node, because this node has to ask it.
    const PeerStatus* member = nullptr;
    for (const PeerStatus& peer : peers) {
        if (peer.hello == nullptr || peer.hello->cluster_id.empty()) continue;
        if (member == nullptr || (peer.is_connected && !member->is_connected)) member = &peer;
    }
    if (member != nullptr) return decide_to_join(own, peers, *member);

    Decision decision;
    std::vector<std::string> with_data;
    if (!own.is_empty) with_data.push_back(own.node);
    std::string first = own.node;
    for (const PeerStatus& peer : peers) {
        if (own.members.find(peer.name) == nullptr) continue;
        if (!peer.is_connected || peer.hello == nullptr) {
            decision.reasons.push_back(peer.is_refused ? peer.last_error
                                                       : peer.name + " has not answered: " + peer.last_error);
            continue;
        }
        for (const std::string& difference : differences(own.members, peer.hello->members, peer.name))
            decision.reasons.push_back(difference + ": start all nodes with the same list");
        if (!peer.hello->is_empty) with_data.push_back(peer.name);
        first = std::min(first, peer.name);
    }
    if (decision.reasons.empty() && (own.members.find(own.node) == nullptr || !own.members.can_found()))
        return wait_for("no node of the list is in a cluster yet, and a new cluster lists its 3 or 5 nodes");
    std::ranges::sort(with_data);
    if (with_data.size() > 1)
        decision.reasons.push_back(concat(
            join_with({with_data.begin(), with_data.end() - 1}, ", "), " and ", with_data.back(),
            " have data, and a cluster can start with the data of only one: choose it, and for each other node, ",
            start_empty));
    if (!decision.reasons.empty()) return decision;
    const std::string& founder = with_data.empty() ? first : with_data.front();
    if (founder != own.node) return wait_for(founder + " has not founded the cluster yet");
    return {Decision::Act::found};
}

ShardId shard_to_join(const Hello& own, const ShardRecords& shards) {
    if (!own.is_empty) return own.shard;
    for (const ShardRecord& record : shards)
        if (record.phase != ShardRecord::Phase::removed && record.nodes.find(own.node) != nullptr) return record.id;
    return ShardId();
}

Decision decide_in_shard(Hello own, std::vector<PeerStatus> peers, ShardId shard, const ShardRecords& shards) {
    if (!own.cluster_id.empty()) return decide_founding(own, peers);
    const ShardRecord* record = find_shard(shards, shard);
    const std::string number = std::to_string(shard.value);
    const bool is_forming = record != nullptr && record->phase == ShardRecord::Phase::forming;
    const bool is_listed = record != nullptr && record->nodes.find(own.node) != nullptr;
    const bool has_record = shard != ShardId();
    if (has_record && (!is_listed || (!own.is_empty && !is_forming)))
        return wait_for(concat("this node holds a restored shard ", number, ": run `weir shard add` with ", own.node,
                               " and the other nodes of that shard, against a node of the cluster"));
    if (has_record) {
        own.members = record->nodes;
        for (const Member& member : own.members.all())
            if (member.name != own.node && std::ranges::count(peers, member.name, &PeerStatus::name) == 0)
                peers.push_back({member.name, member.address.text(), false, false, -1, 0, "not reached yet", nullptr});
    }
    for (PeerStatus& peer : peers) {
        if (peer.hello == nullptr) continue;
        Hello theirs = *peer.hello;
        const bool is_replaced = has_record && !theirs.cluster_id.empty() && theirs.cluster_id != record->cluster_id;
        if (theirs.is_member_of_other(shard) || is_replaced) {
            peer.is_connected = false;
            peer.last_error = "it holds the data of another shard";
            peer.hello = nullptr;
        } else if (has_record) {
            theirs.members = own.members;
            peer.hello = std::make_shared<Hello>(std::move(theirs));
        }
    }
    Decision decision = decide_founding(own, peers);
    if (decision.act != Decision::Act::found || !own.is_empty || record == nullptr || is_forming) return decision;
    return wait_for(concat("all nodes of shard ", number,
                           " are empty, and the cluster has other shards: restore its backup",
                           has_record ? ", or give its streams up with `weir shard rm " + number + " --force`" : ""));
}

Status check_promises(std::string_view name, std::string_view id_in_identity, std::string_view id_in_log,
                      bool is_in_cluster) {
    if (id_in_identity == id_in_log) return {};
    // The first start in a cluster writes weir.identity before the log, and may have been interrupted in between.
    if (!is_in_cluster && id_in_log.empty()) return {};
    const std::string what = id_in_log.empty() ? "its write-ahead log is new"
                             : id_in_identity.empty()
                                 ? "its weir.identity is older than its write-ahead log"
                                 : "its weir.identity and its write-ahead log come from different directories";
    return make_error(Errc::conflict, "the data directory of ", name,
                      " is incomplete, so the node may have forgotten how it voted: ", what,
                      ". Restore the missing part. If it is lost, ", start_empty, ", then ", readmit(name));
}

}  // namespace weir::cluster

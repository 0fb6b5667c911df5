// The part of ShardSet that carries out an operator's commands. Adding or removing a shard is one entry in shard 0. The
// nodes act on it by themselves, so it continues whichever node fails.
#include "cluster/shard_set.h"
#include "obs/log.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace weir::cluster {
namespace {

constexpr std::chrono::milliseconds nodes_appear_max{5'000}, shard_forms_max{10'000}, command_look_every{50};

std::vector<std::string> sorted_names(std::string_view list) {
    std::vector<std::string> names;
    for (std::size_t from = 0; from < list.size();) {
        const std::size_t end = std::min(list.find(',', from), list.size());
        names.emplace_back(list.substr(from, end - from));
        from = end + 1;
    }
    std::ranges::sort(names);
    return names;
}

const ShardState* shard_with_node(const std::vector<ShardState>& shards, const std::string& node) {
    const auto at = std::ranges::find_if(shards, [&node](const ShardState& one) {
        return std::ranges::count(one.cluster.nodes, node, &NodeState::name) > 0;
    });
    return at == shards.end() ? nullptr : &*at;
}

const ShardState* shard_with_id(const std::vector<ShardState>& shards, ShardId id) {
    const auto at = std::ranges::find(shards, id, &ShardState::id);
    return at == shards.end() ? nullptr : &*at;
}

std::string shard_words(ShardId id) {
    return concat("shard ", id.value);
}

Error no_such_shard(ShardId id) {
    return {Errc::not_found, "there is no " + shard_words(id) + ": see `weir shard ls`"};
}

Error not_waiting(const std::string& node) {
    return {Errc::not_found, "no node named " + node +
                                 " is waiting to join: start it with an empty data directory, cluster.advertise and "
                                 "this cluster's cluster.nodes"};
}

Error in_other_shard(const std::string& node, ShardId id) {
    return {Errc::conflict, concat(node, " is a node of ", shard_words(id), ", and a node holds only one shard")};
}

}  // namespace

bool ShardSet::wait_until(const std::function<bool()>& condition, std::chrono::milliseconds timeout) {
    const std::int64_t until_us = clock_.monotonic_us() + timeout.count() * 1000;
    while (!condition()) {
        if (stopping_ || clock_.monotonic_us() >= until_us) return false;
        (void)os::Progress().wait_for(1, command_look_every);
    }
    return true;
}

Result<std::string> ShardSet::run(const Command& command) {
    using Kind = Command::Kind;
    if (command.kind == Kind::add_shard) return add_shard(command.node);
    if (command.kind == Kind::remove_shard || command.kind == Kind::forget_shard)
        return remove_shard(command.shard.value_or(ShardId()), command.kind == Kind::forget_shard);
    const auto all = states();
    const ShardState* has_node = shard_with_node(*all, command.node);
    const ShardId id = command.shard.value_or(has_node != nullptr ? has_node->id : ShardId());
    if (shard_with_id(*all, id) == nullptr) return no_such_shard(id);
    if (has_node != nullptr && has_node->id != id) return in_other_shard(command.node, has_node->id);
    Controller& controller = *attached_.get()->controller;
    if (id == own()) return controller.run(command);
    TRY(node_of(id));
    return controller.run(command, [this, id] {
        const auto now = states();
        const ShardState* other = shard_with_id(*now, id);
        return other == nullptr ? ClusterState() : other->cluster;
    });
}

// The record that makes a shard of these nodes, or the one that has done so. If one of them holds a restored shard, the
// record is that shard's.
Result<ShardRecord> ShardSet::record_for(const std::string& names) const {
    const ShardRecords known = records();
    const std::vector<std::string> wanted = sorted_names(names);
    const std::vector<PeerStatus> peers = peers_.links().status();
    const auto hello_of = [&peers](const std::string& name) {
        const auto peer = std::ranges::find(peers, name, &PeerStatus::name);
        return peer != peers.end() && peer->is_connected ? peer->hello : nullptr;
    };
    ShardRecord record{ShardId(static_cast<std::uint16_t>(known.back().id.value + 1))};
    bool is_restored = false;
    for (const std::string& name : wanted) {
        const auto hello = hello_of(name);
        if (hello == nullptr || !hello->cluster_id.empty() || hello->is_empty) continue;
        if (hello->shard == ShardId() || std::exchange(is_restored, true))
            return make_error(Errc::conflict, name, " has data of its own: start it with an empty data directory");
        record.id = hello->shard;
    }
    for (const ShardRecord& other : known) {
        const bool is_under_way = other.phase == ShardRecord::Phase::forming ||
                                  (other.phase == ShardRecord::Phase::ready && !is_restored && is_running(other.id));
        if (is_under_way && other.id != ShardId() && std::ranges::equal(other.nodes.all(), wanted, {}, &Member::name))
            return other;
    }
    // Until all have answered, nobody knows whether one of them holds a restored shard.
    for (const std::string& name : wanted)
        if (name != options_.node && hello_of(name) == nullptr) return not_waiting(name);
    if (is_restored && is_running(record.id))
        return make_error(Errc::conflict, "nodes of the old ", shard_words(record.id), " are running: stop them first");
    const auto all = states();
    if (shard_with_id(*all, record.id) == nullptr && all->size() >= shards_max)
        return make_error(Errc::conflict, "a cluster has at most ", shards_max, " shards");
    std::vector<std::string> items;
    for (const std::string& name : wanted) {
        const ShardState* other = shard_with_node(*all, name);
        if (other != nullptr && other->id != record.id) return in_other_shard(name, other->id);
        const auto hello = hello_of(name);
        const std::optional<os::HostPort> address = hello == nullptr ? std::nullopt : hello->address();
        if (!address || !hello->cluster_id.empty()) return not_waiting(name);
        items.push_back(name + '@' + address->text());
    }
    record.nodes = TRY(Members::parse(items));
    if (const ShardRecord* old = find_shard(known, record.id)) record.revision = old->revision;
    return record;
}

Result<std::string> ShardSet::add_shard(const std::string& names) {
    const std::vector<std::string> wanted = sorted_names(names);
    if ((wanted.size() != 1 && wanted.size() != 3 && wanted.size() != 5) ||
        std::ranges::adjacent_find(wanted) != wanted.end() || !std::ranges::all_of(wanted, is_node_name))
        return Error{Errc::invalid_argument, "a new shard needs the names of 3 or 5 different nodes, or of one"};
    TRY(refresh());
    Result<ShardRecord> found = ShardRecord{};
    (void)wait_until([&] { return (found = record_for(names)) || found.error().code != Errc::not_found; },
                     nodes_appear_max);  // they may be starting
    ShardRecord record = TRY(std::move(found));
    if (record.cluster_id.empty()) {
        record.cluster_id = new_random_id();
        TRY(put_at_home(record.next_revision()));
        obs::log(obs::Level::info, "shard_added", {{"shard", std::to_string(record.id.value)}, {"nodes", names}});
    }
    const auto is_ready = [&] {
        const auto all = states();
        const ShardState* added = shard_with_id(*all, record.id);
        return added != nullptr && added->state == Availability::ready;
    };
    if (!wait_until(is_ready, shard_forms_max))
        return shard_words(record.id) + " is not ready yet; `weir shard ls` shows what it waits for";
    return concat(shard_words(record.id),
                  " is ready. Streams that exist stay where they are; new ones go there with SHARD ", record.id.value,
                  ", or with streams.spread",
                  wanted.size() == 1 ? ". It has one node: if that fails, its streams stop." : ".");
}

Result<std::string> ShardSet::remove_shard(ShardId id, bool is_lost) {
    if (id == ShardId()) return Error{Errc::conflict, "shard 0 keeps the names of all shards, and cannot be removed"};
    TRY(refresh());
    const ShardRecords known = records();
    const ShardRecord* present = find_shard(known, id);
    if (present == nullptr || present->phase == ShardRecord::Phase::removed) return no_such_shard(id);
    const bool runs = is_running(id);
    if (is_lost && runs) {
        return make_error(Errc::conflict, shard_words(id),
                          " is running, and --force is for one that is lost: drop its ",
                          "streams, then remove it without --force");
    }
    // After a restore of shard 0, only the shard itself knows what it has.
    if (!is_lost && !runs && (present->phase == ShardRecord::Phase::ready || present->revision > 1)) {
        return make_error(Errc::conflict, node_of(id).error().detail,
                          ", so nobody can tell whether it is empty. If it ",
                          "is lost for good, --force gives up its streams");
    }
    if (runs) {
        const Directory theirs =
            id == own() ? Directory::of({}, apply::names_in(*definitions_.get(), id))
                        : TRY(Directory::decode(TRY(ask(id, ShardCall::directory, {}, directory_call_max))));
        if (const std::vector<apply::Claim> held = theirs.claims(); !held.empty()) return apply::not_empty(held);
    }
    ShardRecord record = *present;
    record.phase = ShardRecord::Phase::removed;
    log::ObjectPut put = record.next_revision();
    if (is_lost) put.body[1] = apply::shard_lost;
    TRY(put_at_home(put));
    (void)refresh();
    obs::log(obs::Level::warning, "shard_removed", {{"shard", std::to_string(id.value)}});
    return shard_words(id) + " has been removed, and its nodes stop if they run";
}

}  // namespace weir::cluster

// The part of ShardSet that changes the directory in shard 0: claims, and the record of this node's shard.
#include "base/format_rules.h"
#include "base/message.h"
#include "base/reason.h"
#include "cluster/shard_set.h"
#include "definitions/masked_names.h"
#include "obs/log.h"

#include <algorithm>
#include <cstddef>
#include <future>
#include <utility>

namespace weir::cluster {
namespace {

constexpr std::size_t settled_at_once_max = 100;

std::map<std::string, apply::Claim> claims_by_key(std::vector<apply::Claim> claims, ShardId shard) {
    std::map<std::string, apply::Claim> by_key;
    for (apply::Claim& claim : claims) {
        std::string key = claim.key();
        if (claim.shard == shard) by_key.emplace(std::move(key), std::move(claim));
    }
    return by_key;
}

}  // namespace

void ShardSet::propose(const log::ObjectPut& put, const Done& done) {
    const auto applied = [done](LogIndex, const Status& status) {
        done(status ? Result<std::string>(std::string()) : status.error());
    };
    shard::Handle& port = *attached_.get()->port;
    if (!port.ready()) return done(port.not_ready());
    if (!port.propose({log::encode_section(put), applied})) done(stopping());
}

Status ShardSet::put_here(const log::ObjectPut& put) {
    const auto applied = std::make_shared<std::promise<Result<std::string>>>();
    auto future = applied->get_future();
    propose(put, [applied](Result<std::string> outcome) { applied->set_value(std::move(outcome)); });
    if (future.wait_for(directory_call_max) != std::future_status::ready)
        return with_reason(Reason::shard_unavailable,
                           make_error(Errc::timed_out, "shard ", own().value, " has not confirmed the change in time"),
                           std::to_string(own().value));
    TRY(future.get());
    return {};
}

// Request: kind | name | member... of a log::ObjectPut.
Status ShardSet::put_at_home(const log::ObjectPut& put) {
    if (own() == ShardId()) return put_here(put);
    std::string bytes;
    MessageWriter out(bytes);
    out(put.kind, put.name);
    for (const std::string& member : put.body)
        out.bytes(member);
    TRY(ask(ShardId(), ShardCall::change, std::move(bytes), directory_call_max));
    return {};
}

void ShardSet::answer_change(const std::string& bytes, const Done& reply) {
    WireReader in(bytes);
    log::ObjectPut put{std::string(in.bytes()), std::string(in.bytes()), {}};
    while (in.ok() && !in.at_end())
        put.body.emplace_back(in.bytes());
    // An entry that apply cannot read would stop every node of this shard.
    const bool is_known =
        put.kind == apply::claim_kind_name || put.kind == apply::shard_kind_name ||
        (put.kind == apply::masked_name_kind_name && definitions_.get()->format >= since::masked_names);
    if (!in.ok() || own() != ShardId() || !is_known ||
        put.body.size() != apply::find_catalog_kind(put.kind)->members.size())
        return reply(make_error(Errc::unsupported, options_.node, " cannot make this change to the directory"));
    propose(put, reply);
}

Status ShardSet::claim(const apply::Claim& wanted) {
    Status taken = put_at_home(wanted.take());
    if (taken) return {};
    const Errc code = taken.error().code;
    if (code == Errc::already_exists || code == Errc::conflict || code == Errc::too_large ||
        code == Errc::invalid_argument)
        return taken;
    // A claim alone changes nothing, so even one whose outcome is unknown may be tried again.
    return make_error(Errc::not_leader, "new names need shard 0, which is not available (", taken.error().detail, "); ",
                      wanted.name, " was not created: try again later");
}

Status ShardSet::release(const std::vector<apply::Claim>& dropped) {
    if (dropped.empty()) return {};
    TRY(node_of(ShardId()));
    std::uint64_t highest = apply::epoch_in(*definitions_.get()->objects);
    for (const apply::Claim& one : dropped)  // a restore takes the shard's own epoch back
        highest = std::max(highest, one.epoch);
    TRY(put_here(apply::raise_epoch(highest + 1)));
    // The epoch and the names must be of one moment.
    const auto definitions = definitions_.get();
    const auto present = claims_by_key(apply::names_in(*definitions, own()), own());
    for (apply::Claim one : dropped) {
        one.epoch = apply::epoch_in(*definitions->objects);
        if (!present.contains(one.key())) TRY(put_at_home(one.release()));
    }
    return {};
}

// The directory is asked first, because a shard 0 of the last release does not know the call.
Result<std::string> ShardSet::former_masks(std::string_view stream) {
    TRY(Shards::refresh());
    if (!directory()->objects.contains(apply::masked_name_of(stream))) return std::string();
    const Result<std::string> masks = ask(ShardId(), ShardCall::former_masks, std::string(stream), directory_call_max);
    if (masks && !masks.value().empty()) return masks.value();
    return make_error(Errc::not_leader, "shard 0 has not said which masks ", stream,
                      " had; nothing was changed: try again");
}

Status ShardSet::set_former_masks(std::string_view stream, const std::string& masks) {
    const Status stored = put_at_home(apply::put_former_masks(stream, masks));
    if (stored) return {};
    if (stored.error().code == Errc::unsupported)
        return require_format(format_served_min, since::masked_names, "in shard 0, the name of a masked stream");
    return make_error(Errc::not_leader, "shard 0 must reserve the name of the masked stream ", stream,
                      ", and is not available (", stored.error().detail, "); nothing was changed: try again later");
}

// The shard is ready once all its voters vote. A restored shard 0 may not know it at all.
void ShardSet::report_nodes() {
    const auto known = directory();
    ShardRecord wanted = own_record(known->shards);
    const auto attached = attached_.get();
    if (wanted.phase == ShardRecord::Phase::removed || wanted.cluster_id != attached->identity.cluster_id) return;
    const auto now = attached->controller->state();
    const auto is_settled = [](const NodeState& node) { return node.change == NodeChange::none && node.number != 0; };
    if (std::ranges::all_of(now->nodes, is_settled)) wanted.phase = ShardRecord::Phase::ready;
    const ShardRecord* present = find_shard(known->shards, own());
    if (wanted.nodes.size() > 0 && (present == nullptr || *present != wanted) && put_at_home(wanted.next_revision()))
        (void)pull_directory();
}

// Releases claims whose CREATE or DROP was cut short, and claims names that a restore of either shard has left without
// one. Only what was so at the last call too counts, because most differences are statements under way.
void ShardSet::settle_claims() {
    const auto definitions = definitions_.get();
    auto claimed = claims_by_key(directory()->claims(), own());
    std::set<std::string> unsettled, contested;
    std::size_t left = settled_at_once_max;
    const auto is_due = [&](const std::string& key) {
        unsettled.insert(key);
        const bool is_old = left > 0 && unsettled_.contains(key);
        left -= is_old ? 1 : 0;
        return is_old;
    };
    for (apply::Claim& name : apply::names_in(*definitions, own())) {
        const std::string key = name.key();
        const auto held = claimed.extract(key);
        if ((held && held.mapped().type == name.type && held.mapped().name == name.name) || !is_due(key)) continue;
        name.epoch = apply::epoch_in(*definitions->objects);
        const Status taken = claim(name);
        if (!taken && taken.error().code == Errc::not_leader) return;
        if (taken || taken.error().code != Errc::already_exists) continue;
        left++;  // else many of these would keep the rest waiting
        contested.insert(key);
        if (contested_keys_.contains(key)) continue;
        obs::log(obs::Level::warning, "name_has_two_owners",
                 {{"name", name.name},
                  {"what", taken.error().detail + " too, and other shards' nodes send to that one"},
                  {"try", "DROP one of the two, through a node of its shard"}});
    }
    std::vector<apply::Claim> unused;
    for (const auto& [key, held] : claimed)
        if (is_due(key)) unused.push_back(held);
    (void)release(unused);  // the next call tries again
    unsettled_ = std::move(unsettled);
    contested_ = static_cast<std::uint32_t>(contested.size());
    contested_keys_ = std::move(contested);
}

}  // namespace weir::cluster

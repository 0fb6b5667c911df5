#include "connect/worker/topics/topic_groups.h"

#include "catalog/mirrored_topics.h"
#include "connect/detail/topic_mirrors.h"
#include "log/entry.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

constexpr std::int64_t group_round_every_us = 2'000'000, group_step_us = 10'000;
constexpr std::size_t listed_groups_max = 1000;  // their list must fit one catalog object; more are still copied

}  // namespace

struct TopicGroups::Local {
    std::map<log::GroupPartition, std::pair<std::int64_t, std::string>> copied;  // offsets with their metadata
    bool has_committed = false, has_members = false;
};

Status TopicGroups::begin() {
    saved_ = TRY(job_.load(groups_part));
    for (const MovingGroup& group : decode_groups(saved_))
        groups_[group.name] = group;
    return {};
}

Result<TopicGroups::Local> TopicGroups::read_local(const std::string& group) const {
    Local local;
    std::set<ObjectId> committed;
    const auto on_row = [&](const std::vector<store::Value>& row) {
        local.has_members = row[0].integer > 0;
        if (row[1].type == store::ValueType::null) return;
        const log::GroupPartition at{ObjectId::from_packed(static_cast<std::uint64_t>(row[1].integer)),
                                     static_cast<PartitionNo>(row[2].integer)};
        if (row[3].integer != log::copied_offset_epoch) committed.insert(at.stream);
        local.copied[at] = {row[4].integer, std::string(row[5].text)};
    };
    TRY(job_.in_snapshot([&] {
        return job_.tables->query_internal(
            "SELECT members, stream, partition, leader_epoch, committed, metadata FROM main._groups LEFT JOIN "
            "main._group_offsets USING (name) WHERE name = ?1",
            on_row, {store::Value::of(std::string_view(group))});
    }));
    local.has_committed =
        std::ranges::any_of(copies_, [&committed](const auto& one) { return committed.contains(one.second.stream()); });
    return local;
}

// A position is never stored beyond the copy, where a consumer would find it out of range and reset it.
Result<MovingGroup> TopicGroups::copy_position(const std::string& group, const Local& local) {
    MovingGroup found{group};
    const auto positions = TRY(cluster_.positions(group));
    if (!positions) return MovingGroup{group, GroupState::waiting, "a transaction in Kafka is about to move it"};
    log::GroupCommit commit{group};
    bool has_changed = false;
    for (const adapters::PartitionOffset& there : *positions) {
        const auto known = copies_.find(there.topic);
        if (known == copies_.end() ? !wants_topic(job_.definition.said, there.topic)
                                   : known->second.topic.stream_id == 0)
            continue;
        found.partitions++;
        const bool is_promoted = known != copies_.end() && known->second.topic.state == TopicState::promoted;
        const bool has_partition = known != copies_.end() && there.partition < std::ssize(known->second.partitions);
        const std::int64_t copied =
            has_partition ? known->second.partitions[static_cast<std::size_t>(there.partition)].next : -1;
        if (there.offset > copied && !is_promoted) {
            found.state = GroupState::waiting;
            found.reason = concat("the copy has not reached offset ", there.offset, " of ", there.topic, ", partition ",
                                  there.partition);
            if (has_partition && known->second.topic.lag == 0)
                found.reason += ". If the partition ends before that in Kafka, reset the group there";
        }
        if (!has_partition) continue;
        const log::GroupOffset own{{known->second.stream(), there.partition},
                                   std::min(there.offset, copied),
                                   log::copied_offset_epoch,
                                   there.metadata};
        has_changed = has_changed || !local.copied.contains(own.at) ||
                      local.copied.at(own.at) != std::pair(own.offset, own.metadata);
        commit.offsets.push_back(own);
    }
    if (!has_changed) return found;
    if (!TRY(job_.ask({Message::Kind::commit_group, {log::encode_section(commit)}})).texts.empty())
        return MovingGroup{group, GroupState::waiting, "its position was not stored: there may be too many groups"};
    return found;
}

// `is_active` is from before the position is read. So if it is false, no member can have committed since.
Result<bool> TopicGroups::copy(const std::string& group, bool is_active) {
    const auto listed = groups_.find(group);
    if (listed != groups_.end() && listed->second.state == GroupState::moved) return true;
    const Local local = TRY(read_local(group));
    if (local.has_committed) {
        if (listed != groups_.end()) listed->second = {group, GroupState::moved, "", listed->second.partitions};
        return true;
    }
    const Result<MovingGroup> copied = copy_position(group, local);
    MovingGroup now = copied
                          ? copied.value()
                          : MovingGroup{group, GroupState::waiting, job_.shown(copied.error().detail.substr(0, 200))};
    if (now.state == GroupState::ready && is_active) {
        now.state = local.has_members ? GroupState::waiting : GroupState::active;
        if (local.has_members) now.reason = "it still has members in Kafka";
    }
    const bool waits = now.state == GroupState::waiting;
    groups_.erase(group);
    if ((now.partitions > 0 || waits) && groups_.size() < listed_groups_max) groups_[group] = std::move(now);
    return !waits;
}

Status TopicGroups::begin_round() {
    due_ = TRY(cluster_.groups());
    for (const auto& [name, group] : groups_)
        due_.try_emplace(name, false);
    std::erase_if(due_, [](const auto& one) { return !log::check_group_name(one.first); });
    return {};
}

Status TopicGroups::copy_due(std::int64_t until_us) {
    for (; !due_.empty() && job_.clock.monotonic_us() < until_us; due_.erase(due_.begin()))
        TRY(copy(due_.begin()->first, due_.begin()->second));
    if (!due_.empty()) return {};
    next_round_us_ = job_.clock.monotonic_us() + group_round_every_us;
    std::vector<MovingGroup> all;
    all.reserve(groups_.size());
    for (const auto& [name, group] : groups_)
        all.push_back(group);
    const std::string text = encode_groups(all);
    return std::exchange(saved_, text) == text ? Status() : job_.save(groups_part, text);
}

Status TopicGroups::copy_all() {
    if (!job_.definition.said.with_groups) return {};
    TRY(begin_round());
    return copy_due(INT64_MAX);
}

Status TopicGroups::step() {
    if (!job_.definition.said.with_groups) return {};
    const Message requests = TRY(job_.ask({Message::Kind::requests, {std::string(catalog::group_request_prefix)}}));
    std::map<std::string, bool> active, may_start;
    if (!requests.texts.empty()) {
        TRY(job_.ask({Message::Kind::settle}));  // so that read_local() finds the last copy
        active = TRY(cluster_.groups());
    }
    for (std::size_t at = 0; at < requests.texts.size(); at += 2) {
        const std::string group = requests.text(at + 1);
        if (!may_start.contains(group)) may_start[group] = TRY(copy(group, active[group]));
        TRY(job_.ask({Message::Kind::end_request, {requests.text(at), may_start[group] ? "" : "it has to wait"}}));
    }
    if (job_.clock.monotonic_us() < next_round_us_) return {};
    if (due_.empty()) TRY(begin_round());
    return copy_due(job_.clock.monotonic_us() + group_step_us);
}

}  // namespace weir::connect

#include "connect/worker/topics/topic_groups.h"

#include "base/crc32c.h"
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
// This also keeps the list small. If a group with more topics goes back to Kafka, it only gets a warning.
constexpr std::size_t group_checksums_max = 40;

std::map<std::string, std::uint32_t> checksums_by_topic(const std::vector<adapters::PartitionOffset>& positions) {
    std::map<std::string, std::uint32_t> sums;
    for (const adapters::PartitionOffset& one : positions)
        sums[one.topic] += crc32c(0, concat(one.topic, ' ', one.partition, ' ', one.offset));  // in any order
    return sums;
}

}  // namespace

struct TopicGroups::Local {
    std::map<log::GroupPartition, std::pair<std::int64_t, std::string>> offsets;  // with their metadata
    std::set<ObjectId> own;       // the mirrored streams in which it has committed here
    std::set<ObjectId> replaced;  // those that were among them until it went back to Kafka
    bool exists = false, has_members = false;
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
        local.exists = true;
        local.has_members = row[0].integer > 0;
        if (row[1].type == store::ValueType::null) return;
        const log::GroupPartition at{ObjectId::from_packed(static_cast<std::uint64_t>(row[1].integer)),
                                     static_cast<PartitionNo>(row[2].integer)};
        if (row[3].integer != log::copied_offset_epoch) committed.insert(at.stream);
        local.offsets[at] = {row[4].integer, std::string(row[5].text)};
    };
    TRY(job_.in_snapshot([&] {
        return job_.tables->query_internal(
            "SELECT members, stream, partition, leader_epoch, committed, metadata FROM main._groups LEFT JOIN "
            "main._group_offsets USING (name) WHERE name = ?1",
            on_row, {store::Value::of(std::string_view(group))});
    }));
    for (const auto& [name, copy] : copies_)
        if (committed.contains(copy.stream())) local.own.insert(copy.stream());
    return local;
}

// Finds out whether a moved group has gone back to Kafka. Its position there must be ahead and must also have changed,
// because somebody may have reset the group here to read records again.
void TopicGroups::notice_return(const Positions& positions, bool is_arriving, Local& local, MovingGroup& group) const {
    const auto checksums = checksums_by_topic(positions);
    bool has_returned = false;
    for (const adapters::PartitionOffset& there : positions) {
        const auto known = copies_.find(there.topic);
        if (known == copies_.end() || !local.own.contains(known->second.stream())) continue;
        const auto here = local.offsets.find({known->second.stream(), there.partition});
        if (there.offset <= (here == local.offsets.end() ? 0 : here->second.first)) continue;
        group.reason = concat("it has read more of ", there.topic,
                              " in Kafka, and repeats those records here. To skip them, use `weir group reset`");
        has_returned |= known->second.is_read() && !group.checksums.empty() &&
                        std::ranges::count(group.checksums, checksums.at(there.topic)) == 0;
    }
    // Members that are reading here would overwrite the position, so this waits until the group starts here again.
    if (has_returned && local.has_members && !is_arriving) return;
    group.checksums.clear();
    for (const auto& [topic, checksum] : checksums)
        if (checksums.size() <= group_checksums_max) group.checksums.push_back(checksum);
    if (!has_returned) return;
    group.reason.clear();
    for (const auto& [name, copy] : copies_)
        if (copy.is_read() && local.own.erase(copy.stream()) > 0) local.replaced.insert(copy.stream());
}

// A position is never stored beyond the copy, where a consumer would find it out of range and reset it.
Status TopicGroups::copy_position(const Positions& positions, const Local& local, MovingGroup& group) const {
    const std::int32_t epoch = local.replaced.empty() ? log::copied_offset_epoch : log::copied_again_epoch;
    std::map<log::GroupPartition, std::pair<std::int64_t, std::string>> changed;
    for (const auto& [at, position] : local.offsets)
        if (local.replaced.contains(at.stream)) changed[at] = position;
    for (const adapters::PartitionOffset& there : positions) {
        const auto known = copies_.find(there.topic);
        const TopicCopy* const copy = known == copies_.end() ? nullptr : &known->second;
        if (copy == nullptr ? !wants_topic(job_.definition.said, there.topic) : copy->topic.stream_id == 0) continue;
        group.partitions++;
        if (copy != nullptr && local.own.contains(copy->stream())) continue;
        const bool is_promoted = copy != nullptr && copy->topic.state == TopicState::promoted;
        const bool has_partition = copy != nullptr && there.partition < std::ssize(copy->partitions);
        const std::int64_t copied =
            has_partition ? copy->partitions[static_cast<std::size_t>(there.partition)].next : -1;
        const bool is_catching_up = has_partition && copy->topic.lag > 0;
        // A group that already reads other topics here waits only while the copy is catching up.
        if (there.offset > copied && !is_promoted && (local.own.empty() || is_catching_up)) {
            group.state = GroupState::waiting;
            group.reason = concat("the copy has not reached offset ", there.offset, " of ", there.topic, ", partition ",
                                  there.partition);
            if (has_partition && !is_catching_up)
                group.reason += ". If the partition ends before that in Kafka, reset the group there";
        }
        if (!has_partition) continue;
        const log::GroupPartition at{copy->stream(), there.partition};
        std::pair position(std::min(there.offset, copied), there.metadata);
        if (!local.offsets.contains(at) || local.offsets.at(at) != position) changed[at] = std::move(position);
    }
    log::GroupCommit commit{group.name};
    for (const auto& [at, position] : changed)
        commit.offsets.push_back({at, position.first, epoch, position.second});
    if (changed.empty() || TRY(job_.ask(message::CommitGroup{log::encode_section(commit)}))) return {};
    return Error{Errc::too_large, "its position was not stored: there may be too many groups"};
}

// `is_active` is from before the position is read. So if it is false, no member can have committed since.
Result<bool> TopicGroups::copy(const std::string& group, bool is_active, bool is_arriving) {
    Local local = TRY(read_local(group));
    const auto listed = groups_.find(group);
    const MovingGroup before = listed == groups_.end() ? MovingGroup() : listed->second;
    if (before.state == GroupState::moved && !local.exists) return true;  // somebody has deleted it here
    MovingGroup now{.name = group, .checksums = before.checksums};
    const auto copy_now = [&]() -> Result<bool> {
        topics_[group].reset();
        const auto positions = TRY(cluster_.positions(group));
        if (!positions) return false;
        std::set<std::string>& topics = topics_[group].emplace();
        for (const adapters::PartitionOffset& one : *positions)
            if (copies_.contains(one.topic)) topics.insert(one.topic);
        notice_return(*positions, is_arriving, local, now);
        TRY(copy_position(*positions, local, now));
        return true;
    };
    const bool had_moved = !local.own.empty();
    const Result<bool> is_copied = copy_now();
    failures_.erase(group);
    if (!is_copied || !is_copied.value()) {
        // A group that has moved does not depend on Kafka.
        const bool stays = had_moved && local.replaced.empty();
        now = {group, stays ? GroupState::moved : GroupState::waiting, "", before.partitions, before.checksums};
        if (!stays)
            now.reason = is_copied ? "a transaction in Kafka is about to move it"
                                   : job_.shown(is_copied.error().detail.substr(0, 200));
        if (!stays && !is_copied) failures_[group] = now.reason;
    } else if (now.state == GroupState::ready && !local.own.empty()) {
        now.state = GroupState::moved;
    } else if (now.state == GroupState::ready && is_active) {
        now.state = local.has_members ? GroupState::waiting : GroupState::active;
        if (local.has_members) now.reason = "it still has members in Kafka";
    }
    const bool waits = now.state == GroupState::waiting;
    groups_.erase(group);
    if ((now.partitions > 0 || waits || before.state == GroupState::moved) && groups_.size() < listed_groups_max)
        groups_[group] = std::move(now);
    return !waits;
}

bool TopicGroups::is_gone(const std::string& group, const std::string& topic) const {
    if (!job_.definition.said.with_groups || !copies_.contains(topic)) return false;
    const auto known = topics_.find(group);
    return known == topics_.end() || (known->second && !known->second->contains(topic));
}

Status TopicGroups::begin_round() {
    due_ = TRY(cluster_.groups());
    for (const auto& [name, group] : groups_)
        due_.try_emplace(name, false);
    std::erase_if(failures_, [this](const auto& one) { return !due_.contains(one.first); });
    std::erase_if(topics_, [this](const auto& one) { return !due_.contains(one.first); });
    std::erase_if(due_, [](const auto& one) { return !log::check_group_name(one.first); });
    return {};
}

Status TopicGroups::copy_due(std::int64_t until_us) {
    for (; !due_.empty() && job_.clock.monotonic_us() < until_us; due_.erase(due_.begin()))
        TRY(copy(due_.begin()->first, due_.begin()->second, false));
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
    TRY(job_.ask(message::Settle{}));
    TRY(begin_round());
    return copy_due(INT64_MAX);
}

Status TopicGroups::step() {
    if (!job_.definition.said.with_groups) return {};
    const auto requests = TRY(job_.ask(message::ListRequests{std::string(catalog::group_request_prefix)}));
    std::map<std::string, bool> active, may_start;
    if (!requests.empty()) {
        TRY(job_.ask(message::Settle{}));  // so that read_local() finds the last copy
        active = TRY(cluster_.groups());
    }
    for (const message::Request& request : requests) {
        const std::string& group = request.text;
        if (!may_start.contains(group)) may_start[group] = TRY(copy(group, active[group], true));
        TRY(job_.ask(message::EndRequest{request.name, may_start[group] ? "" : "it has to wait"}));
    }
    if (job_.clock.monotonic_us() < next_round_us_) return {};
    if (due_.empty()) TRY(begin_round());
    return copy_due(job_.clock.monotonic_us() + group_step_us);
}

}  // namespace weir::connect

// How the changes of a group of the consumer protocol reach the log. A group has one entry on its way at a time, and
// the changes that come meanwhile share the next one.
#include "kafka/detail/consumer_groups.h"

#include <utility>

namespace weir::kafka {
namespace {

constexpr std::int64_t pause_after_failure_us = 1'000'000;

}  // namespace

// Every change of what is stored goes through put() or remove().
ConsumerGroups::Member& ConsumerGroups::put(Group& group, log::ConsumerMember next) {
    const auto [at, is_new] = group.members.try_emplace(next.id, Member{{next.id}});
    Member& member = at->second;
    if (!is_new && member.stored == next) return member;
    if (!group.next.before.contains(next.id))
        group.next.before.emplace(next.id, is_new ? std::nullopt : std::optional(member));
    if (!is_new) count(group, member.stored, false);
    member.stored = std::move(next);
    count(group, member.stored, true);
    return member;
}

void ConsumerGroups::remove(Group& group, std::string id) {
    auto gone = group.members.extract(id);
    count(group, gone.mapped().stored, false);
    group.next.before.try_emplace(std::move(id), std::move(gone.mapped()));
}

void ConsumerGroups::count(Group& group, const log::ConsumerMember& member, bool is_added) {
    group.bytes = is_added ? group.bytes + member.bytes() : group.bytes - member.bytes();
    for (const log::Grant& grant : member.grants) {
        if (is_added)
            group.held.insert(grant.at);
        else
            group.held.erase(group.held.find(grant.at));
    }
}

// A member that has not changed gets its answer at once. This may end the group.
void ConsumerGroups::answer_when_stored(Group& group, const std::string& id, std::function<void(Code)> answer) {
    if (group.next.before.contains(id))
        group.next.waiting.push_back(std::move(answer));
    else if (group.running && group.running->before.contains(id))
        group.running->waiting.push_back(std::move(answer));
    else
        answer(Code::none);
    flush(group);
}

void ConsumerGroups::flush(Group& group) {
    if (group.running) return;
    if (group.next.before.empty() && group.epoch == group.stored_epoch) {
        if (group.members.empty()) give_back(group);
        return;
    }
    // Apply checks the limit for all groups together. This keeps the entry small enough to get there.
    if (group.bytes > log::group_members_bytes_max) return roll_back(group, Code::group_max_size_reached);
    log::GroupEpoch change{group.name, Term(), group.epoch, std::string(vote(group)), group.writes_whole};
    change.all_members = static_cast<std::uint32_t>(group.members.size());
    change.all_members_bytes = group.bytes;
    for (const auto& [id, member] : group.members)
        if (change.is_whole || group.next.before.contains(id)) change.members.push_back(member.stored);
    for (const auto& [id, before] : group.next.before)
        if (!group.members.contains(id)) change.gone.push_back(id);
    group.running = std::exchange(group.next, {});
    options_.store(std::move(change), group.epoch != group.stored_epoch,
                   [this, name = group.name, epoch = group.epoch](Code code) { on_stored(name, epoch, code); });
}

void ConsumerGroups::on_stored(const std::string& name, std::int32_t epoch, Code code) {
    const auto present = groups_.find(name);
    if (present == groups_.end()) return;
    Group& group = present->second;
    if (code != Code::none) return roll_back(group, code);
    group.stored_epoch = epoch;
    group.writes_whole = false;
    group.classic.reset();
    const std::optional<Write> stored = std::exchange(group.running, std::nullopt);
    for (const auto& answer : stored.value().waiting)
        answer(Code::none);
    flush(group);
}

// Undoes both writes, the newer one first. Nobody has been told of either.
void ConsumerGroups::roll_back(Group& group, Code told) {
    std::vector<Write> writes;
    writes.push_back(std::exchange(group.next, {}));
    if (group.running) writes.push_back(std::exchange(group.running, std::nullopt).value());
    for (Write& write : writes) {
        for (auto& [id, before] : write.before) {
            const auto undone = group.members.extract(id);
            if (!undone.empty()) count(group, undone.mapped().stored, false);
            if (!before) continue;
            Member& member = group.members.emplace(id, std::move(*before)).first->second;
            count(group, member.stored, true);
            member.topics_version = 0;
            member.is_confirmed = false;
            if (undone.empty()) continue;
            member.heard_us = undone.mapped().heard_us;
            member.deadline_us = never_us;  // the delay is not its fault
        }
        for (const auto& answer : write.waiting)
            answer(told);
    }
    if (group.classic) return give_back(group);
    for (auto& [id, member] : group.members)
        member.target = assigned(member.stored);
    group.target = Target::lost;
    group.epoch = group.stored_epoch;
    group.writes_whole = true;
    group.expires_from_us = clock_.monotonic_us() + pause_after_failure_us;
    if (group.members.empty()) give_back(group);
}

void ConsumerGroups::give_back(Group& group) {
    const log::GroupGeneration empty{group.name, Term(), group.epoch, std::string(log::consumer_protocol_type)};
    log::GroupGeneration last = std::move(group.classic).value_or(empty);
    groups_.erase(empty.group);
    if (last.generation > 0) give_back_(std::move(last));
}

void ConsumerGroups::resign() {
    for (auto& [name, group] : std::exchange(groups_, {})) {
        const Write running = std::move(group.running).value_or(Write());
        for (const auto& answer : running.waiting)
            answer(Code::not_coordinator);
        for (const auto& answer : group.next.waiting)
            answer(Code::not_coordinator);
    }
}

}  // namespace weir::kafka

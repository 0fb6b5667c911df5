#include "kafka/detail/assignors.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <set>
#include <utility>

namespace weir::kafka {
namespace {

struct SharedTopic {
    ObjectId stream;
    std::vector<std::size_t> subscribers = {};
    std::vector<bool> is_taken = {};  // one for each partition
};
using SharedTopics = std::map<ObjectId, SharedTopic>;
using MembersByLoad = std::set<std::pair<std::size_t, std::size_t>>;  // how many partitions, and which member

SharedTopics shared_topics(const std::vector<Subscriber>& members) {
    SharedTopics topics;
    for (std::size_t i = 0; i < members.size(); ++i) {
        for (const log::GroupTopic& one : members[i].streams) {
            SharedTopic& topic = topics.try_emplace(one.stream, SharedTopic{one.stream}).first->second;
            topic.subscribers.push_back(i);
            topic.is_taken.resize(std::max(topic.is_taken.size(), static_cast<std::size_t>(one.partitions)));
        }
    }
    return topics;
}

void give_ranges(const SharedTopics& topics, std::vector<PartitionSet>& shares) {
    for (const auto& [stream, topic] : topics) {
        const std::size_t partitions = topic.is_taken.size(), members = topic.subscribers.size();
        PartitionNo next = 0;
        for (std::size_t i = 0; i < members; ++i)
            for (std::size_t left = partitions / members + (i < partitions % members ? 1 : 0); left > 0; --left)
                shares[topic.subscribers[i]].push_back({stream, next++});
    }
}

void keep_owners(const std::vector<Subscriber>& members, SharedTopics& topics, std::vector<PartitionSet>& shares) {
    for (std::size_t i = 0; i < members.size(); ++i) {
        for (const log::GroupPartition& at : members[i].before) {
            if (find_stream(members[i].streams, at.stream) == nullptr) continue;
            std::vector<bool>& is_taken = topics.at(at.stream).is_taken;
            const auto number = static_cast<std::size_t>(at.partition);
            if (number >= is_taken.size() || is_taken[number]) continue;
            is_taken[number] = true;
            shares[i].push_back(at);
        }
    }
}

// Topics with few subscribers go first, because the others can make up for them.
void give_free_partitions(const SharedTopics& topics, std::vector<PartitionSet>& shares) {
    std::vector<const SharedTopic*> open;
    for (const auto& [stream, topic] : topics)
        if (std::find(topic.is_taken.begin(), topic.is_taken.end(), false) != topic.is_taken.end())
            open.push_back(&topic);
    std::ranges::stable_sort(open, {}, [](const SharedTopic* topic) { return topic->subscribers.size(); });
    for (const SharedTopic* topic : open) {
        MembersByLoad loads;
        for (const std::size_t member : topic->subscribers)
            loads.emplace(shares[member].size(), member);
        for (std::size_t number = 0; number < topic->is_taken.size(); ++number) {
            if (topic->is_taken[number]) continue;
            const std::size_t member = loads.extract(loads.begin()).value().second;
            shares[member].push_back({topic->stream, static_cast<PartitionNo>(number)});
            loads.emplace(shares[member].size(), member);
        }
    }
}

// Moves one partition of `giver` to the least loaded member that can take it and has at least two fewer.
bool move_one(const std::vector<Subscriber>& members, std::size_t giver, MembersByLoad& loads,
              std::vector<PartitionSet>& shares) {
    PartitionSet& from = shares[giver];
    for (auto least = loads.begin(); least != loads.end() && least->first + 2 <= from.size(); ++least) {
        const std::size_t taker = least->second;
        const auto moved = std::find_if(from.rbegin(), from.rend(), [&](const log::GroupPartition& at) {
            return find_stream(members[taker].streams, at.stream) != nullptr;
        });
        if (moved == from.rend()) continue;
        loads.erase(least);
        loads.erase({from.size(), giver});
        shares[taker].push_back(*moved);
        from.erase(std::next(moved).base());
        loads.emplace(from.size(), giver);
        loads.emplace(shares[taker].size(), taker);
        return true;
    }
    return false;
}

// Each move lowers the sum of the squared loads, so this ends.
void even_out(const std::vector<Subscriber>& members, std::vector<PartitionSet>& shares) {
    MembersByLoad loads;
    for (std::size_t i = 0; i < members.size(); ++i) {
        // The highest numbers move first, so that a member gives up some of each topic.
        std::ranges::stable_sort(shares[i], {}, &log::GroupPartition::partition);
        loads.emplace(shares[i].size(), i);
    }
    for (bool has_moved = true; std::exchange(has_moved, false);) {
        for (MembersByLoad givers = loads; !givers.empty();) {
            const std::size_t giver = givers.extract(std::prev(givers.end())).value().second;
            if (!move_one(members, giver, loads, shares)) continue;
            has_moved = true;
            givers.emplace(shares[giver].size(), giver);
        }
    }
}

}  // namespace

const log::GroupTopic* find_stream(const std::vector<log::GroupTopic>& streams, ObjectId id) {
    const auto at = std::ranges::lower_bound(streams, id, {}, &log::GroupTopic::stream);
    return at != streams.end() && at->stream == id ? &*at : nullptr;
}

std::vector<PartitionSet> assign_partitions(std::string_view assignor, const std::vector<Subscriber>& members) {
    SharedTopics topics = shared_topics(members);
    std::vector<PartitionSet> shares(members.size());
    if (assignor == range_assignor) {
        give_ranges(topics, shares);
        return shares;
    }
    keep_owners(members, topics, shares);
    give_free_partitions(topics, shares);
    even_out(members, shares);
    for (PartitionSet& share : shares)
        std::ranges::sort(share);
    return shares;
}

}  // namespace weir::kafka

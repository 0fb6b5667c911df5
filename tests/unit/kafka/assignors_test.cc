#include "kafka/detail/assignors.h"

#include "base/prng.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <functional>
#include <set>
#include <vector>

namespace weir::kafka {
namespace {

using Subscriptions = std::vector<std::vector<log::GroupTopic>>;

log::GroupTopic numbered_topic(std::uint64_t number, std::uint64_t partitions) {
    return {{ShardId(), LogIndex(number)}, 0, "", static_cast<PartitionNo>(partitions)};
}

// Checks that each subscribed partition goes to exactly one of its subscribers, and that the result is stable.
std::vector<PartitionSet> checked_shares(std::string_view assignor, const Subscriptions& members,
                                         std::vector<PartitionSet> before) {
    const auto assign = [&](const std::vector<PartitionSet>& from) {
        std::vector<Subscriber> subscribers;
        for (std::size_t i = 0; i < members.size(); ++i)
            subscribers.push_back({members[i], from[i]});
        return assign_partitions(assignor, subscribers);
    };
    before.resize(members.size());
    std::vector<PartitionSet> shares = assign(before);
    std::set<log::GroupPartition> wanted;
    PartitionSet given;
    bool is_subscribed = true;
    for (std::size_t i = 0; i < members.size(); ++i) {
        for (const log::GroupTopic& topic : members[i])
            for (PartitionNo number = 0; number < topic.partitions; ++number)
                wanted.insert({topic.stream, number});
        for (const log::GroupPartition& at : shares[i]) {
            given.push_back(at);
            is_subscribed = is_subscribed && find_stream(members[i], at.stream) != nullptr;
        }
    }
    std::ranges::sort(given);
    REQUIRE((is_subscribed && std::ranges::equal(given, wanted)));
    REQUIRE((assign(shares) == shares));
    return shares;
}

// The most partitions that can stay: those who had most get the larger shares.
std::size_t most_that_stay(const std::vector<PartitionSet>& before, std::size_t partitions) {
    std::vector<std::size_t> had;
    had.reserve(before.size());
    for (const PartitionSet& share : before)
        had.push_back(share.size());
    std::ranges::sort(had, std::greater<>());
    std::size_t stay = 0;
    for (std::size_t i = 0; i < had.size(); ++i)
        stay += std::min(had[i], partitions / had.size() + (i < partitions % had.size() ? 1 : 0));
    return stay;
}

TEST_CASE("uniform is even and moves as few partitions as possible") {
    for (std::uint64_t seed = 0; seed < 60; ++seed) {
        CAPTURE(seed);
        Prng prng(seed);
        const std::vector topics{numbered_topic(1, 1 + prng.below(20)), numbered_topic(2, 1 + prng.below(9))};
        const auto partitions =
            static_cast<std::size_t>(topics[0].partitions) + static_cast<std::size_t>(topics[1].partitions);
        std::vector<PartitionSet> before;
        for (int step = 0; step < 8; ++step) {
            if (!before.empty() && prng.chance(0.6))
                before.erase(before.begin() + static_cast<std::ptrdiff_t>(prng.below(before.size())));
            before.resize(std::max<std::size_t>(1, before.size() + prng.below(3)));
            const auto shares = checked_shares(uniform_assignor, Subscriptions(before.size(), topics), before);
            std::size_t stayed = 0;
            for (std::size_t i = 0; i < shares.size(); ++i) {
                REQUIRE(shares[i].size() - partitions / shares.size() <= 1);
                for (const log::GroupPartition& at : shares[i])
                    stayed += std::ranges::binary_search(before[i], at) ? 1U : 0U;
            }
            REQUIRE(stayed == most_that_stay(before, partitions));
            before = shares;
        }
    }
}

TEST_CASE("uniform leaves no move that would even out different subscriptions") {
    for (std::uint64_t seed = 0; seed < 60; ++seed) {
        CAPTURE(seed);
        Prng prng(seed);
        std::vector<PartitionSet> shares;
        for (int step = 0; step < 4; ++step) {
            Subscriptions members(1 + prng.below(6));
            for (auto& topics : members)
                for (std::uint64_t number = 1; number <= 4; ++number)
                    if (prng.chance(0.5)) topics.push_back(numbered_topic(number, number * 3));
            shares = checked_shares(uniform_assignor, members, shares);
            for (const PartitionSet& share : shares)
                for (std::size_t other = 0; other < members.size(); ++other)
                    for (const log::GroupPartition& at : share)
                        if (shares[other].size() + 2 <= share.size())
                            REQUIRE(find_stream(members[other], at.stream) == nullptr);
        }
    }
}

TEST_CASE("range keeps equal partition numbers together") {
    const std::vector topics{numbered_topic(1, 5), numbered_topic(2, 5)};
    const ObjectId a = topics[0].stream, b = topics[1].stream;
    const std::vector<PartitionSet> want{
        {{a, 0}, {a, 1}, {b, 0}, {b, 1}}, {{a, 2}, {a, 3}, {b, 2}, {b, 3}}, {{a, 4}, {b, 4}}};
    CHECK((checked_shares(range_assignor, Subscriptions(3, topics), {}) == want));
    CHECK(checked_shares(range_assignor, Subscriptions(7, topics), {}).back().empty());
}

}  // namespace
}  // namespace weir::kafka

#include "durable/group_store.h"

#include "log/read_starts.h"
#include "support/memory_store.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
#include <utility>

namespace weir::apply {
namespace {

constexpr ObjectId group_test_stream{ShardId(0), LogIndex(7)};

log::GroupCommit commit_of(std::string group, int partitions, std::size_t metadata_bytes = 0) {
    log::GroupCommit commit{std::move(group), Term(1)};
    for (int i = 0; i < partitions; ++i)
        commit.offsets.push_back({{group_test_stream, i}, 5, -1, std::string(metadata_bytes, 'x')});
    return commit;
}

GroupStore after_checkpoint(GroupStore& groups, stream::StateStore& state) {
    stream::StateChanges changes(nullptr);
    REQUIRE(groups.collect(changes));
    REQUIRE(state.commit(changes.take_rest()));
    GroupStore recovered;
    REQUIRE(recovered.recover(state));
    return recovered;
}

}  // namespace

TEST_CASE("group store: a group expires when it is empty and idle, and a clock that jumps does not count") {
    const auto state = stream::make_memory_store();
    const log::GroupDrop expire{"g", Term(1), true};
    GroupStore groups;
    REQUIRE(groups.put({"g", Term(1), 1, "consumer", "range", "m", {{"m"}}}, 0));
    REQUIRE(groups.commit(commit_of("g", 1), 10));
    CHECK(groups.drop(expire, 2 * log::group_kept_ms, {}).error().code == Errc::conflict);
    CHECK(groups.commit({"g", Term()}, 10).error().code == Errc::conflict);  // an operator's reset
    REQUIRE(groups.put({"g", Term(1), 2}, 20));
    REQUIRE(groups.commit(commit_of("g", 1), 30));
    groups = after_checkpoint(groups, *state);
    CHECK(!groups.drop(expire, log::group_kept_ms + 29, {}));
    CHECK(!groups.drop(expire, log::group_kept_ms + 30, {{1000, 1}}));
    CHECK(groups.drop(expire, log::group_kept_ms + 30, {{25, 20}}));
    CHECK(after_checkpoint(groups, *state).drop(expire, 0, {}).error().code == Errc::not_found);

    REQUIRE(groups.put({"g", Term(1), 1}, 0));
    CHECK(!groups.drop(expire, log::group_without_offsets_kept_ms - 1, {}));
    CHECK(groups.drop(expire, log::group_without_offsets_kept_ms, {}));
}

// limit: Kafka: groups
TEST_CASE("group store: limits hold across a checkpoint, and a dropped stream gives its room back") {
    const auto state = stream::make_memory_store();
    GroupStore groups;
    REQUIRE(groups.commit(commit_of("a", 4096, 4096), 0));
    groups = after_checkpoint(groups, *state);
    CHECK(groups.commit(commit_of("b", 1, 1), 0).error().code == Errc::too_large);
    CHECK(groups.commit(commit_of("a", 1, 4096), 0));
    CHECK(groups.forget_stream({ShardId(0), LogIndex(8)}) == nullptr);
    CHECK(groups.forget_stream(group_test_stream) != nullptr);
    groups = after_checkpoint(groups, *state);
    CHECK(groups.commit(commit_of("b", 1, 1), 0));
    std::size_t count = 2;
    while (groups.put({std::to_string(count)}, 0))
        count++;
    CHECK(count == log::groups_max);
    CHECK(GroupRecord::decode("short").error().code == Errc::corrupt);
}

TEST_CASE("group store: where a consumer began to read is no offset of its group") {
    GroupStore groups;
    REQUIRE(groups.commit({"g", Term(1), {{{group_test_stream, 0}, 3, log::read_start_epoch}}}, 0));
    CHECK(groups.forget_stream(group_test_stream) == nullptr);
}

TEST_CASE("group store: both kinds of group share the limit of members") {
    const auto state = stream::make_memory_store();
    GroupStore groups;
    const auto epoch = [](const char* name, std::uint32_t members, std::uint64_t bytes) {
        return log::GroupEpoch{name, Term(1), 1, "uniform", false, members, bytes};
    };
    REQUIRE(groups.put_epoch(epoch("a", 2, log::group_members_bytes_max), 0));
    groups = after_checkpoint(groups, *state);
    CHECK(groups.drop({"a"}, 0, {}).error().code == Errc::conflict);
    CHECK(groups.put_epoch(epoch("b", 1, 1), 0).error().code == Errc::too_large);
    const log::GroupGeneration classic{"b", Term(1), 1, "consumer", "range", "m", {{"m"}}};
    CHECK(groups.put(classic, 0).error().code == Errc::too_large);
    REQUIRE(groups.put_epoch(epoch("a", 0, 0), 0));
    CHECK((groups.put(classic, 0) && groups.drop({"a"}, 0, {})));
}

}  // namespace weir::apply

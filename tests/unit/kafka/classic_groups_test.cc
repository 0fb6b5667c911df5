#include "kafka/detail/classic_groups.h"

#include <catch2/catch_test_macros.hpp>

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::kafka {
namespace {

// One member: what it sends, and what it was told last.
struct TestMember {
    std::string instance_id = {};
    std::vector<MemberProtocol> protocols = {{"range", "topics"}};
    std::string id = {};
    std::int32_t generation = -1;
    std::optional<Joined> joined = std::nullopt;
    std::optional<Synced> synced = std::nullopt;
    MemberClaim claim() const { return {"g", generation, id, instance_id}; }
};

// Sessions last 10 s and rebalances 30 s.
struct GroupBench : Clock {
    std::int64_t now_us = 0;
    std::deque<std::pair<log::GroupGeneration, std::function<void(Code)>>> proposed;
    std::vector<log::GroupGeneration> stored;
    std::unique_ptr<ClassicGroups> coordinator;

    std::int32_t first_delay_ms;

    explicit GroupBench(std::int32_t delay_ms = 0) : first_delay_ms(delay_ms) { fail_over(); }
    std::int64_t wall_ms() override { return now_us / 1000; }
    std::int64_t monotonic_us() override { return now_us; }
    void fail_over() {
        if (coordinator) coordinator->resign();
        proposed.clear();
        const auto store = [this](log::GroupGeneration group, std::function<void(Code)> done) {
            proposed.emplace_back(std::move(group), std::move(done));
        };
        coordinator =
            std::make_unique<ClassicGroups>(stored, store, *this, static_cast<std::uint64_t>(++now_us), first_delay_ms);
    }
    void commit(Code code = Code::none) {
        for (auto& [group, done] : std::exchange(proposed, {})) {
            if (code == Code::none) stored = {group};
            done(code);
        }
    }
    void pass(int seconds, const std::vector<const TestMember*>& beating = {}) {
        for (int i = 0; i < seconds; ++i) {
            now_us += 1'000'000;
            for (const TestMember* member : beating)
                coordinator->heartbeat(member->claim());
            coordinator->on_tick();
        }
    }
    void join(TestMember& member, bool gets_id_first = false, bool can_skip = false) {
        member.joined.reset();
        member.synced.reset();
        Join request{"g",           {member.id, member.instance_id, "client", "host", 10'000, 30'000},
                     "consumer",    member.protocols,
                     gets_id_first, can_skip};
        coordinator->join(std::move(request), [&member](const Joined& answer) {
            member.joined = answer;
            member.id = answer.member_id;
            member.generation = answer.group.generation;
        });
    }
    // A leader assigns each member its own id.
    void sync(TestMember& member) {
        Sync request{member.claim()};
        for (const log::GroupMember& one : member.joined.value().group.members)
            request.assignments[one.id] = one.id;
        coordinator->sync(std::move(request), [&member](const Synced& answer) { member.synced = answer; });
    }
    void form(TestMember& first, TestMember& second) {
        join(first);
        join(second);
        join(first);
        sync(second);
        sync(first);
        commit();
    }
    GroupState state() const { return coordinator->describe("g", false).value().state; }
    std::size_t size() const { return coordinator->describe("g", true).value().group.members.size(); }
};

}  // namespace

TEST_CASE("coordinator: an empty group waits after each new member, and a group with members does not") {
    GroupBench bench(3'000);
    TestMember a, b, c;
    bench.join(a);
    bench.pass(2);
    bench.join(b);
    bench.pass(2);
    CHECK((!a.joined && !b.joined));
    bench.pass(1);
    CHECK((a.generation == 1 && b.generation == 1));
    bench.join(c);
    bench.join(a);
    bench.join(b);
    CHECK(c.generation == 2);
}

TEST_CASE("coordinator: a member is current until another can have its partitions, and asking does not keep it") {
    GroupBench bench;
    TestMember a, b;
    bench.form(a, b);
    const MemberClaim first = a.claim();
    CHECK(!bench.coordinator->is_current({"other", a.generation, a.id}));
    bench.pass(9, {&a});
    CHECK(bench.coordinator->is_current(b.claim()));
    bench.pass(2, {&a});
    CHECK(!bench.coordinator->is_current(b.claim()));
    CHECK(bench.coordinator->is_current(first));
    bench.join(a);
    CHECK(bench.coordinator->is_current(first));  // the leader has not assigned anything yet
    CHECK(bench.coordinator->is_current(b.claim()));
    bench.sync(a);
    bench.commit();
    CHECK(!bench.coordinator->is_current(first));
    TestMember c;
    bench.join(c);
    bench.join(a);
    CHECK(bench.state() == GroupState::completing);
    CHECK(!bench.coordinator->is_current(b.claim()));
}

TEST_CASE("coordinator: new members cannot delay the first rebalance beyond its timeout") {
    GroupBench bench(3'000);
    std::deque<TestMember> members;
    for (int i = 0; i < 15; ++i) {
        CHECK((members.empty() || !members.front().joined));
        bench.join(members.emplace_back());
        bench.pass(2);
    }
    CHECK(members.front().generation == 1);
}

TEST_CASE("coordinator: nobody gets an assignment before it is stored") {
    GroupBench bench;
    TestMember a, b;
    bench.join(a, true);
    CHECK(a.joined.value().code == Code::member_id_required);
    bench.join(a, true);
    CHECK((a.generation == 1 && a.joined.value().group.leader == a.id));
    bench.join(b);
    CHECK(bench.coordinator->heartbeat(a.claim()) == Code::rebalance_in_progress);
    bench.join(a);
    CHECK((a.joined.value().group.members.size() == 2 && b.joined.value().group.members.empty()));
    CHECK(bench.coordinator->check_commit(a.claim()) == Code::rebalance_in_progress);
    bench.sync(b);
    bench.sync(a);
    CHECK((!a.synced && !b.synced));
    bench.commit();
    CHECK((a.synced.value().assignment == a.id && b.synced.value().assignment == b.id));
    CHECK(bench.stored.at(0).members.at(0).metadata == "topics");
    CHECK(bench.coordinator->check_commit(a.claim()) == Code::none);
    CHECK(bench.coordinator->check_commit({"g", 1, a.id}) == Code::illegal_generation);
    CHECK(bench.coordinator->check_commit({"g"}) == Code::unknown_member_id);
    CHECK(bench.coordinator->check_commit({"other"}) == Code::none);
}

TEST_CASE("coordinator: a new one continues the generation with fresh timers") {
    GroupBench bench;
    TestMember a, b, c;
    bench.form(a, b);
    bench.pass(9);
    bench.fail_over();
    bench.pass(9);
    CHECK(bench.coordinator->heartbeat(a.claim()) == Code::none);
    CHECK(bench.coordinator->heartbeat(b.claim()) == Code::none);
    bench.join(c);
    bench.fail_over();
    CHECK(c.joined.value().code == Code::not_coordinator);
    CHECK(bench.state() == GroupState::stable);
}

TEST_CASE("coordinator: members that are silent, do not rejoin or do not sync are removed") {
    GroupBench bench;
    TestMember a, b, c;
    bench.form(a, b);
    SECTION("silent") {
        bench.pass(11, {&a});
        CHECK((bench.size() == 1 && bench.state() == GroupState::preparing));
        CHECK(bench.coordinator->heartbeat(b.claim()) == Code::unknown_member_id);
        bench.pass(11);
        bench.commit();
        CHECK((bench.state() == GroupState::empty && bench.stored.at(0).members.empty()));
    }
    SECTION("one that waits for the others needs no heartbeats") {
        bench.join(c);
        bench.pass(29, {&a, &b});
        CHECK(!c.joined);
        bench.pass(1, {&a, &b});
        CHECK((c.joined.value().group.leader == c.id && bench.size() == 1));
    }
    SECTION("a leader that never syncs") {
        bench.join(a);
        bench.join(b);
        bench.sync(b);
        bench.pass(30, {&a});
        CHECK((b.synced.value().code == Code::rebalance_in_progress && bench.size() == 1));
    }
}

TEST_CASE("coordinator: a join during the store, or a store that fails, begins another rebalance") {
    GroupBench bench;
    TestMember a, b;
    bench.join(a);
    bench.sync(a);
    SECTION("join") {
        bench.join(b);
        bench.commit();
        CHECK(a.synced.value().code == Code::rebalance_in_progress);
    }
    SECTION("failure") {
        bench.commit(Code::not_coordinator);
        CHECK(a.synced.value().code == Code::not_coordinator);
    }
    CHECK(bench.state() == GroupState::preparing);
    bench.join(a);
    CHECK(a.generation == 2);
}

TEST_CASE("coordinator: a static member restarts without a rebalance, and fences its old process") {
    for (const bool can_skip : {false, true}) {
        GroupBench bench;
        TestMember a{"one"}, b, again{"one"};
        bench.form(a, b);
        bench.join(again, true, can_skip);
        bench.commit();
        CHECK((again.generation == a.generation && again.id != a.id && bench.state() == GroupState::stable));
        CHECK((again.joined.value().group.leader == again.id) == can_skip);
        CHECK(again.joined.value().skips_assignment == can_skip);
        bench.sync(again);
        CHECK(again.synced.value().assignment == a.id);
        CHECK(bench.coordinator->heartbeat(a.claim()) == Code::fenced_instance_id);
        CHECK(bench.coordinator->leave({"g", -1, "", "one"}) == Code::none);
        CHECK(bench.size() == 1);
    }
}

TEST_CASE("coordinator: the protocol is one that all members have") {
    GroupBench bench;
    TestMember a{"", {{"sticky", "1"}, {"range", "2"}}}, b{"", {{"range", "3"}}}, c{"", {{"sticky", "4"}}};
    bench.form(a, b);
    CHECK(a.joined.value().group.protocol == "range");
    bench.join(c);
    CHECK((c.joined.value().code == Code::inconsistent_group_protocol && bench.state() == GroupState::stable));
}

// limit: Kafka: members of a group
// limit: Kafka: all subscriptions and assignments
TEST_CASE("coordinator: members and their bytes are limited, and leaving makes room") {
    GroupBench bench;
    SECTION("bytes") {
        std::deque<TestMember> members(33, {"", {{"range", std::string(member_bytes_max - 1000, 'x')}}});
        for (TestMember& member : members)
            bench.join(member);
        CHECK((bench.size() == 32 && members.back().joined.value().code == Code::group_max_size_reached));
        CHECK(bench.coordinator->leave(members.front().claim()) == Code::none);
        bench.join(members.back());
        CHECK(bench.size() == 32);
    }
    SECTION("ids that nobody uses") {
        TestMember member;
        for (std::size_t i = 0; i <= group_members_max; ++i)
            bench.join(member = {}, true);
        CHECK(member.joined.value().code == Code::group_max_size_reached);
        bench.pass(10);
        CHECK(bench.coordinator->names().empty());
    }
}

}  // namespace weir::kafka

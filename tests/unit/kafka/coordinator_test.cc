// Groups of the consumer protocol, and their moves from and to the classic one.
#include "kafka/detail/coordinator.h"

#include <catch2/catch_test_macros.hpp>

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::kafka {
namespace {

constexpr ObjectId stream_a{ShardId(), LogIndex(1)}, stream_b{ShardId(), LogIndex(2)};

// A client of either protocol. It takes and gives up partitions only in take_step().
struct TestConsumer {
    std::string id, instance_id = {};
    std::vector<std::string> topics = {"a"};
    std::optional<std::string> assignor = std::nullopt;
    bool is_classic = false, is_eager = false;
    std::int32_t epoch = 0;
    PartitionSet owned = {};
    std::deque<PartitionSet> told = {};
    bool says_all = true, reports = false, is_waiting = false, must_join = true;
    HeartbeatAnswer last = {};

    MemberClaim claim() const { return {"g", epoch, id, instance_id}; }
    void take_step() {
        if (told.empty()) return;
        reports = reports || owned != told.front();
        owned = told.front();
        told.pop_front();
    }
    void lose_all() {
        epoch = 0;
        owned.clear();
        told.clear();
        must_join = true;
    }
};

// One group "g", its log and its topics. Sessions last 30 s and rebalances 20 s.
struct ConsumerBench : Clock, GroupTopics {
    std::int64_t now_us = 0;
    std::vector<log::GroupTopic> streams{{stream_a, 0, "a", 4}, {stream_b, 0, "b", 3}};
    std::uint64_t streams_version = 1;
    std::deque<std::function<void(Code)>> proposed;  // each applies its entry, and answers
    std::size_t entries = 0;
    log::GroupGeneration generation{"g"};
    std::int32_t epoch = 0;
    std::map<std::string, log::ConsumerMember> members;  // as they are stored
    std::unique_ptr<Coordinator> groups;

    ConsumerBench() { fail_over(); }
    std::int64_t wall_ms() override { return now_us / 1000; }
    std::int64_t monotonic_us() override { return now_us; }
    std::uint64_t version() override { return streams_version; }
    bool knows_all() override { return true; }
    std::vector<log::GroupTopic> match(const log::ConsumerMember& member, const sql::StreamScope& scope) override {
        std::vector<log::GroupTopic> matched;
        for (const log::GroupTopic& one : streams)
            if (scope.has(one.name) && std::ranges::binary_search(member.topics, one.name)) matched.push_back(one);
        return matched;
    }

    void apply(const log::GroupEpoch& change) {
        if (change.is_whole) members.clear();
        for (const std::string& id : change.gone)
            members.erase(id);
        for (const log::ConsumerMember& member : change.members)
            members.insert_or_assign(member.id, log::ConsumerMember::decode(member.encode()).value());
        std::size_t bytes = 0;
        for (const auto& [id, member] : members)
            bytes += member.bytes();
        REQUIRE((change.epoch >= epoch && change.all_members == members.size() && change.all_members_bytes == bytes));
        epoch = change.epoch;
        generation = {"g", Term(), epoch, "consumer"};
    }
    void fail_over() {
        if (groups) groups->resign();
        proposed.clear();
        StoredGroupStates stored{{generation}, {{"g", Term(), epoch}}};
        for (const auto& [id, member] : members)
            stored.epochs.front().members.push_back(member);
        const auto store = [this](const log::GroupGeneration& now, const std::function<void(Code)>& done) {
            proposed.emplace_back([this, now, done](Code code) {
                if (code == Code::none) generation = now;
                done(code);
            });
        };
        const auto store_epoch = [this](const log::GroupEpoch& change, bool, const std::function<void(Code)>& done) {
            proposed.emplace_back([this, change, done](Code code) {
                if (code == Code::none) apply(change);
                done(code);
            });
        };
        groups = std::make_unique<Coordinator>(stored, store, ConsumerGroups::Options{store_epoch, 30'000, 5'000},
                                               *this, *this, static_cast<std::uint64_t>(++now_us));
    }
    void write_one(Code code = Code::none) {
        if (proposed.empty()) return;
        const auto write = std::move(proposed.front());
        proposed.pop_front();
        entries++;
        write(code);
    }
    void write_all(Code code = Code::none) {
        while (!proposed.empty())
            write_one(code);
    }
    void pass(int seconds) {
        now_us += std::int64_t{seconds} * 1'000'000;
        groups->on_tick();
    }

    void send(TestConsumer& client, bool loses_answer = false) {
        if (client.is_classic) return send_classic(client);
        ConsumerHeartbeat request{client.claim()};
        if (client.says_all || client.epoch == 0) {
            request.topics = client.topics;
            request.rebalance_timeout_ms = 20'000;
            request.assignor = client.assignor;
        }
        if (std::exchange(client.reports, false) || request.topics) request.owned = client.owned;
        client.is_waiting = true;
        groups->consumer_heartbeat(request, [&client, loses_answer](const HeartbeatAnswer& answer) {
            client.is_waiting = false;
            client.says_all = loses_answer || answer.code != Code::none;
            if (loses_answer) return;
            client.last = answer;
            if (answer.code == Code::unknown_member_id || answer.code == Code::fenced_member_epoch) client.lose_all();
            if (answer.code == Code::none) client.epoch = answer.epoch;
            if (!answer.assignment) return;
            client.told.emplace_back();
            for (const AssignedTopic& topic : *answer.assignment)
                for (const std::int32_t partition : topic.partitions)
                    client.told.back().push_back({topic.topic.stream, partition});
        });
    }
    // One step of a classic member: it joins, syncs or sends a heartbeat.
    void send_classic(TestConsumer& client) {
        const auto hear = [&client](Code code) {
            client.is_waiting = false;
            client.last = {code};
            client.must_join = code != Code::none;
            if (code == Code::unknown_member_id) client.id.clear();
            if (code == Code::unknown_member_id || code == Code::illegal_generation) client.lose_all();
        };
        if (!client.must_join && !client.says_all) return hear(groups->heartbeat(client.claim(), {}));
        client.is_waiting = true;
        if (!client.must_join) {
            return groups->sync({client.claim()}, [&client, hear](const Synced& synced) {
                hear(synced.code);
                if (synced.code != Code::none) return;
                PartitionSet now;
                const NamedPartitions given = assigned_partitions(synced.assignment).value_or(NamedPartitions());
                for (const auto& topic : given)
                    for (const std::int32_t partition : topic.partitions)
                        now.push_back({topic.name == "a" ? stream_a : stream_b, partition});
                client.must_join = !std::ranges::includes(now, client.owned);
                client.owned = now;
                client.says_all = false;
            });
        }
        if (client.is_eager) client.owned.clear();
        groups->join(join_of(client), [&client, hear](const Joined& joined) {
            hear(joined.code);
            if (joined.code != Code::none && joined.code != Code::member_id_required) return;
            client.id = joined.member_id;
            client.epoch = joined.group.generation;
            client.says_all = true;
        });
    }
    static Join join_of(const TestConsumer& client) {
        Writer out(0, false);
        out.i16(1);
        out.structs(client.topics, [&out](const std::string& name) { out.string(name); });
        out.bytes("");
        out.structs(client.owned, [&out](const log::GroupPartition& at) {
            out.string(at.stream == stream_a ? "a" : "b");
            out.i32s({at.partition});
        });
        return {"g", {client.id, client.instance_id, "", "", 30'000, 20'000}, "consumer", {{"any", out.take()}}, true};
    }

    Code beat(TestConsumer& client) {
        send(client);
        write_all();
        while (!client.told.empty())
            client.take_step();
        return client.last.code;
    }
    void settle(const std::vector<TestConsumer*>& clients) {
        for (int round = 0; round < 12; ++round)
            for (TestConsumer* client : clients)
                beat(*client);
    }
    Code leave(TestConsumer& client, std::int32_t with_epoch = leaving_epoch) {
        client.lose_all();
        client.epoch = with_epoch;
        return beat(client);
    }
    // Makes `client` the only member of a classic group.
    void lead_classic(TestConsumer& client, const std::string& assignment, const std::string& type = "consumer") {
        Join request = join_of(client);
        request.protocol_type = type;
        request.gets_id_first = false;
        groups->join(request, [&client](const Joined& joined) {
            client.id = joined.member_id;
            client.epoch = joined.group.generation;
        });
        pass(1);
        groups->sync({client.claim(), "", "", {{client.id, assignment}}}, [](const Synced&) {});
        write_all();
        client.must_join = client.says_all = false;
    }
    Code commit(MemberClaim claim, std::int32_t with_epoch, log::GroupPartition at) const {
        claim.generation = with_epoch;
        return groups->check_commit(claim, {{at}});
    }
    GroupState state() const { return groups->describe("g", false).value().state; }
};

TEST_CASE("a partition is granted only after its owner has given it up, and after that is stored") {
    ConsumerBench bench;
    TestConsumer a{"a"}, b{"b"};
    bench.send(a);
    CHECK(a.is_waiting);
    bench.write_all();
    bench.settle({&a});
    CHECK((a.epoch == 1 && a.owned.size() == 4 && a.last.interval_ms == 5'000 && !a.last.assignment));
    CHECK(bench.entries == 1);

    bench.beat(b);
    CHECK((b.epoch == 2 && b.owned.empty() && b.last.interval_ms == awaiting_interval_ms));
    bench.send(a);
    bench.write_all();
    CHECK((a.epoch == 1 && a.told.back().size() == 2 && bench.state() == GroupState::reconciling));
    a.says_all = true;  // it still reports all four
    bench.send(a);
    bench.beat(b);
    CHECK((b.owned.empty() && bench.groups->is_current(a.claim())));
    a.take_step();
    const MemberClaim before = a.claim();
    bench.send(a);
    bench.send(b);
    CHECK((b.is_waiting && !bench.groups->is_current(before)));
    bench.write_all();
    b.take_step();
    CHECK((a.epoch == 2 && b.owned.size() == 2 && bench.state() == GroupState::stable));

    CHECK(bench.commit(a.claim(), 1, a.owned[0]) == Code::none);
    CHECK(bench.commit(a.claim(), 1, b.owned[0]) == Code::stale_member_epoch);
    CHECK(bench.commit(b.claim(), 1, b.owned[0]) == Code::stale_member_epoch);
    CHECK(bench.commit(b.claim(), 2, b.owned[0]) == Code::none);
    CHECK(bench.commit(b.claim(), 3, b.owned[0]) == Code::stale_member_epoch);
    CHECK(bench.commit({"g"}, -1, b.owned[0]) == Code::unknown_member_id);
    CHECK(bench.groups->check_fetch(before) == Code::stale_member_epoch);
    CHECK(bench.groups->check_fetch({"g", 2, "other"}) == Code::unknown_member_id);
    CHECK((bench.groups->check_fetch({"g"}) == Code::none && bench.groups->check_fetch(a.claim()) == Code::none));
}

TEST_CASE("the previous epoch passes only with the member's own partitions") {
    ConsumerBench bench;
    TestConsumer a{"a"}, b{"b"};
    bench.settle({&a, &b});
    const auto answer_to = [&bench](TestConsumer client, std::int32_t epoch, const PartitionSet& owned) {
        client.epoch = epoch;
        client.owned = owned;
        client.says_all = true;
        return bench.beat(client);
    };
    CHECK(answer_to(a, 1, a.owned) == Code::none);
    CHECK(answer_to(a, 1, b.owned) == Code::fenced_member_epoch);
    CHECK(answer_to(a, 3, a.owned) == Code::fenced_member_epoch);
    CHECK(answer_to({"c"}, 2, {}) == Code::unknown_member_id);
}

TEST_CASE("a member is removed when it is silent, or keeps partitions for too long") {
    ConsumerBench bench;
    TestConsumer a{"a"}, b{"b"};
    bench.settle({&a});
    bench.beat(b);
    for (int second = 0; second <= 20; ++second) {
        bench.send(a);  // it never takes a step
        bench.beat(b);
        CHECK(b.owned.empty());
        bench.pass(1);
    }
    bench.beat(b);
    CHECK((b.owned.size() == 4 && bench.beat(a) == Code::unknown_member_id));
    bench.pass(30);
    CHECK(bench.state() != GroupState::empty);
    bench.pass(1);
    bench.write_all();
    CHECK((bench.state() == GroupState::empty && bench.members.empty() && !bench.groups->has_consumer_groups()));
}

TEST_CASE("a static member's successor gets its partitions without a new epoch") {
    ConsumerBench bench;
    TestConsumer a{"a", "one"}, b{"b", "two"}, successor{"z", "one"};
    a.assignor = b.assignor = successor.assignor = "range";
    bench.settle({&a, &b});
    const PartitionSet held = a.owned;
    CHECK(bench.beat(successor) == Code::unreleased_instance_id);
    CHECK(bench.leave(a, away_epoch) == Code::none);
    bench.fail_over();
    bench.settle({&b, &successor});
    CHECK((successor.owned == held && successor.epoch == 2 && bench.epoch == 2));
    a.epoch = 2;
    CHECK(bench.beat(a) == Code::fenced_instance_id);

    bench.leave(successor, away_epoch);
    for (const std::size_t want : {2U, 4U}) {
        bench.pass(16);
        bench.settle({&b});
        CHECK(b.owned.size() == want);
    }
}

TEST_CASE("the majority chooses the assignor") {
    ConsumerBench bench;
    TestConsumer a{"a"}, b{"b"}, c{"c"};
    a.assignor = "range";
    c.assignor = "uniform";
    bench.settle({&a, &b});
    CHECK(bench.groups->describe_consumers("g").value().assignor == "range");
    bench.settle({&a, &b, &c});
    CHECK(bench.groups->describe_consumers("g").value().assignor == "uniform");
}

TEST_CASE("a failover and a failed write change nothing") {
    ConsumerBench bench;
    TestConsumer a{"a"}, b{"b"}, c{"c"};
    bench.settle({&a, &b});
    const auto stored = bench.members;
    bench.fail_over();
    bench.entries = 0;
    a.says_all = b.says_all = true;
    bench.settle({&b, &a});
    CHECK(bench.entries == 0);

    bench.send(c);
    bench.send(a);
    bench.write_all(Code::coordinator_not_available);
    CHECK((c.last.code == Code::coordinator_not_available && a.last.code == Code::coordinator_not_available));
    bench.send(c);
    bench.send(b);
    bench.write_all(Code::group_max_size_reached);
    CHECK((c.last.code == Code::group_max_size_reached && b.last.code == Code::coordinator_not_available));
    bench.entries = 0;
    bench.settle({&a, &b});
    CHECK((bench.entries == 0 && bench.members == stored && a.epoch == 2 && a.last.code == Code::none));
}

TEST_CASE("members follow topics that grow, are renamed and are dropped") {
    ConsumerBench bench;
    TestConsumer a{"a"}, b{"b"};
    a.topics = b.topics = {"a", "c"};
    bench.settle({&a, &b});
    bench.streams[0].partitions = 6;
    bench.streams_version++;
    bench.settle({&a, &b});
    CHECK((a.owned.size() == 3 && b.owned.size() == 3 && bench.epoch == 3));

    bench.streams[0].name = "c";
    bench.streams_version++;
    bench.beat(a);
    CHECK(a.owned.empty());
    bench.settle({&a, &b});
    CHECK((a.owned.size() == 3 && b.owned.size() == 3));

    bench.streams.clear();
    bench.streams_version++;
    bench.settle({&a, &b});
    CHECK((a.owned.empty() && b.owned.empty() && bench.members.at("a").grants.empty()));
}

// limit: Kafka: a subscription with
TEST_CASE("a group of the consumer protocol has limits") {
    ConsumerBench bench;
    bench.streams[1].partitions = subscribed_partitions_max + 1;
    TestConsumer greedy{"greedy", "", {"b"}};
    CHECK((bench.beat(greedy) == Code::group_max_size_reached && !bench.groups->has_consumer_groups()));
    for (std::size_t i = 0; i < group_members_max; ++i)
        bench.members[std::to_string(i)].id = std::to_string(i);
    bench.fail_over();
    TestConsumer late{"late"};
    CHECK(bench.beat(late) == Code::group_max_size_reached);
}

TEST_CASE("a classic group is converted with its owners, and is classic again once it is empty") {
    ConsumerBench bench;
    TestConsumer old{.id = "", .is_classic = true}, fresh{"fresh"};
    bench.lead_classic(old, assignment_bytes({{"a", {0, 1, 2, 3}}}));
    old.owned = {{stream_a, 0}, {stream_a, 1}, {stream_a, 2}, {stream_a, 3}};
    bench.send(fresh);
    bench.write_all(Code::coordinator_not_available);
    CHECK((!bench.groups->has_consumer_groups() && bench.beat(old) == Code::none));

    bench.beat(fresh);
    CHECK((fresh.epoch == 2 && fresh.owned.empty() && bench.members.at(old.id).grants.size() == 4));
    CHECK(bench.commit(old.claim(), 1, old.owned[3]) == Code::none);
    CHECK(bench.beat(old) == Code::rebalance_in_progress);
    bench.settle({&old, &fresh});
    CHECK((old.owned.size() == 2 && fresh.owned.size() == 2 && old.last.code == Code::none));
    CHECK(bench.commit(old.claim(), 1, fresh.owned[0]) == Code::illegal_generation);

    bench.leave(fresh);
    bench.settle({&old});
    CHECK((old.owned.size() == 4 && bench.groups->has_consumer_groups()));
    CHECK(bench.groups->leave(old.claim()) == Code::none);
    bench.write_all();
    TestConsumer again{.id = "", .is_classic = true};
    bench.lead_classic(again, "");
    CHECK((again.epoch == bench.epoch + 1 && !bench.groups->describe("g", false).value().uses_consumer_protocol));
}

TEST_CASE("some classic groups are not converted") {
    const auto answer_beside = [](const std::string& assignment, const std::string& type, bool rebalances) {
        ConsumerBench bench;
        TestConsumer old{.id = "", .is_classic = true}, other = old, fresh{"fresh"};
        bench.lead_classic(old, assignment, type);
        for (int step = 0; rebalances && step < 2; ++step)
            bench.send(other);
        const Code code = bench.beat(fresh);
        CHECK(!bench.groups->has_consumer_groups());
        bench.groups->resign();
        return code;
    };
    const std::string plain = assignment_bytes({{"a", {0}}});
    CHECK(answer_beside(plain, "consumer", true) == Code::coordinator_load_in_progress);
    CHECK(answer_beside(plain, "connect", false) == Code::group_id_not_found);
    CHECK(answer_beside(plain.substr(0, plain.size() - 1) + "\1x", "consumer", false) == Code::group_id_not_found);
}

// Time passes in steps of a second, and each client has taken its partitions by then.
void take_random_step(ConsumerBench& bench, std::deque<TestConsumer>& all, std::vector<TestConsumer*>& running,
                      Prng& prng) {
    const std::size_t chosen = prng.below(running.size());
    TestConsumer& client = *running[chosen];
    const std::uint64_t roll = prng.below(100);
    if (roll < 45) {
        if (!client.is_waiting) bench.send(client, prng.chance(0.15));
    } else if (roll < 60) {
        client.take_step();
    } else if (roll < 82) {
        bench.write_one(prng.chance(0.1) ? Code::coordinator_not_available : Code::none);
    } else if (roll < 90) {
        for (TestConsumer* one : running)
            while (!one->told.empty())
                one->take_step();
        bench.pass(1);
    } else if (roll < 94 && running.size() < 6) {
        TestConsumer& added = all.emplace_back(TestConsumer{"m" + std::to_string(all.size())});
        added.topics = prng.chance(0.8) ? std::vector<std::string>{"a", "b"} : std::vector<std::string>{"b"};
        added.is_classic = prng.chance(0.3);
        added.is_eager = prng.chance(0.5);
        if (prng.chance(0.2)) added.assignor = "range";
        running.push_back(&added);
    } else if (roll < 97 && chosen > 0) {  // it leaves, or dies
        running.erase(running.begin() + static_cast<std::ptrdiff_t>(chosen));
        if (prng.chance(0.5)) bench.groups->leave(client.claim());
    } else if (roll == 97) {
        bench.streams[prng.below(2)].partitions++;
        bench.streams_version++;
    } else if (roll == 98) {
        bench.fail_over();
    }
}

// A client that the group has removed is not counted: its commits fail.
bool has_single_owners(const ConsumerBench& bench, const std::vector<TestConsumer*>& running) {
    std::map<log::GroupPartition, std::string> owners;
    for (const auto& [id, member] : bench.members)
        for (const log::Grant& grant : member.grants)
            if (!owners.emplace(grant.at, id).second) return false;
    for (const TestConsumer* client : running)
        for (const log::GroupPartition& at : client->owned)
            if (bench.members.contains(client->id) && owners[at] != client->id) return false;
    return true;
}

TEST_CASE("no partition has two owners, whatever is lost, and the group settles") {
    for (std::uint64_t seed = 0; seed < 40; ++seed) {
        Prng prng(seed);
        std::deque<TestConsumer> all{TestConsumer{"first", "", {"a", "b"}}};
        std::vector<TestConsumer*> running{&all.front()};
        ConsumerBench bench;
        bench.beat(all.front());
        for (int step = 0; step < 500; ++step) {
            take_random_step(bench, all, running, prng);
            if (!has_single_owners(bench, running)) FAIL("seed " << seed << ", step " << step);
            if (step % 50 == 0 && !all.front().is_waiting) bench.send(all.front());  // so the group is never empty
        }
        bench.write_all();
        for (int round = 0; round < 4; ++round) {
            bench.settle(running);
            bench.pass(11);
        }
        bench.settle(running);
        std::set<log::GroupPartition> owned;
        for (const TestConsumer* client : running)
            owned.insert(client->owned.begin(), client->owned.end());
        CAPTURE(seed);
        REQUIRE(has_single_owners(bench, running));
        REQUIRE((bench.state() == GroupState::stable && bench.members.size() == running.size()));
        REQUIRE(std::ssize(owned) == bench.streams[0].partitions + bench.streams[1].partitions);
    }
}

}  // namespace
}  // namespace weir::kafka

#include "consensus/message.h"
#include "unit/consensus/simulated_group.h"

#include <catch2/catch_test_macros.hpp>

using namespace weir;
using namespace weir::consensus;

namespace {

bool is_confirmed(Node& n, std::uint64_t round, std::uint64_t now_ms) {
    return n.group->timeout(now_ms).confirmed_round >= round;
}

}  // namespace

// ---------------------------------------------------------------------------------------------------------- serves

TEST_CASE("G11: a leader begins with a barrier, also when all of its log is known to be committed") {
    Cluster c(11);
    Node& former = c.elect();
    c.run(300);
    for (auto& [id, n] : c.nodes)
        REQUIRE(n->group->commit_index() == n->last());
    const LogIndex last = former.last();
    c.suspended.insert(former.options.self);
    while (c.leader() == 0)
        c.step();

    Node& n = c.node(c.leader());
    REQUIRE(n.last().value == last.value + 1);
    CHECK(n.at(n.last()).type == EntryType::barrier);
    CHECK(n.at(n.last()).term == n.group->term());
    // It was sent in the same step, not with the next heartbeat.
    bool is_sent = false;
    for (auto& [link, queue] : c.links)
        for (const auto& wire : queue)
            is_sent |= link.first == n.options.self && wire.message.entry_count == 1;
    CHECK(is_sent);

    CHECK(!n.group->serves());
    Effects e;
    const auto refused = n.group->propose(1, c.now, e);
    REQUIRE(!refused);
    CHECK(refused.error().code == Errc::not_leader);
    c.elect();
    CHECK(n.group->commit_index() >= LogIndex(last.value + 1));
    n.propose("x", c.now, e);
    CHECK(e.serves);
}

TEST_CASE("G14: no election while bytes arrive, however long the messages take; one as soon as they stop") {
    Cluster c(14);
    bool bytes_arrive = true;
    for (auto& [id, n] : c.nodes) {
        n->options.silent_ms = [&](NodeId, bool) { return bytes_arrive ? 0 : UINT64_MAX; };
        c.restart(id);
    }
    Node& leader = c.elect();
    c.run(300);
    const auto time_passes = [&] {  // and no message gets through
        for (const std::uint64_t until = c.now + 5'000; c.now < until; c.now += 10)
            for (auto& [id, n] : c.nodes)
                n->carry_out(n->group->timeout(c.now));
    };
    time_passes();
    for (auto& [id, n] : c.nodes)
        CHECK(n->group->leader() == leader.options.self);
    bytes_arrive = false;
    time_passes();
    for (auto& [id, n] : c.nodes)
        CHECK(n->group->leader() == 0);
}

TEST_CASE("a single node serves at once, and its restart adds nothing to the log") {
    Node node;
    CHECK(node.start(0).serves);
    node.persist_all(0);
    const LogIndex last = node.last();
    const Effects again = node.start(10);
    CHECK(again.serves);
    CHECK(again.append.empty());
    CHECK(node.last() == last);
}

TEST_CASE("G12: an idle group sends a new entry to everybody at once") {
    for (std::uint64_t seed = 1; seed <= 20; seed++) {
        INFO("seed " << seed);
        Cluster c(seed);
        Node& n = c.elect();
        Effects e;
        for (int i = 0; i < 3; i++) {
            c.run(150 + c.prng.below(100));
            n.propose("x", c.now, e);
            REQUIRE(e.messages.size() == 2);
            for (const Message& m : e.messages)
                REQUIRE(m.entry_count == 1);
            c.handle(n.options.self, e);
        }
    }
}

TEST_CASE("an entry is to be applied when this node's own disk has it, however many others do") {
    Cluster c(12);
    Node& n = c.elect();
    c.run(200);
    Effects e;
    const LogIndex index = n.propose("x", c.now, e);
    c.handle(n.options.self, e);
    const auto acknowledge = [&](NodeId from) {
        WireMessage m;
        m.type = MessageType::append_result;
        m.term = n.group->term().value;
        m.last_index = index.value;
        return n.group->receive(from, encode_message(m), c.now);
    };
    acknowledge(1 + n.options.self % 3);
    const Effects by_both = acknowledge(1 + (n.options.self + 1) % 3);
    CHECK(by_both.commit_index == index);
    CHECK(by_both.apply_index < index);
    CHECK(n.persist_one(c.now).apply_index == index);
}

// ---------------------------------------------------------------------------------------------------------- confirm

TEST_CASE("a single node confirms its leadership at once") {
    Node node;
    node.start(0);
    Effects e;
    const auto round = node.group->confirm(0, e);
    REQUIRE(round);
    CHECK(e.confirmed_round == round.value());
    CHECK(e.messages.empty());
}

TEST_CASE("a leader is confirmed by a majority's answers to a later question") {
    Cluster c(13);
    Node& n = c.elect();
    c.run(200);
    const std::uint64_t first = c.confirm(n);
    CHECK(!is_confirmed(n, first, c.now));
    c.run(25);
    CHECK(is_confirmed(n, first, c.now));

    Node& follower = c.node(1 + n.options.self % 3);
    Effects e;
    const auto refused = follower.group->confirm(c.now, e);
    REQUIRE(!refused);
    CHECK(refused.error().code == Errc::not_leader);

    SECTION("answers to an earlier question do not count") {
        const std::uint64_t second = c.confirm(n);
        WireMessage old;
        old.type = MessageType::confirm_result;
        old.term = n.group->term().value;
        old.round = first;
        for (NodeId id = 1; id <= 3; id++)
            CHECK(n.group->receive(id, encode_message(old), c.now).confirmed_round < second);
        old.round = second + 1;  // never asked
        for (NodeId id = 1; id <= 3; id++)
            CHECK(n.group->receive(id, encode_message(old), c.now).confirmed_round < second);
    }
    SECTION("a lost question is asked again") {
        const std::uint64_t second = c.confirm(n);
        for (auto& [link, queue] : c.links)
            queue.clear();
        CHECK(n.group->deadline_ms() <= c.now + n.options.heartbeat_ms);
        c.run(150);
        CHECK(is_confirmed(n, second, c.now));
    }
    SECTION("a leader that was suspended and has a successor is not confirmed") {
        c.suspended.insert(n.options.self);
        Node& successor = c.elect();
        REQUIRE(&successor != &n);
        Effects proposed;
        successor.propose("newer", c.now, proposed);
        c.handle(successor.options.self, proposed);
        c.run(100);
        REQUIRE(successor.group->commit_index() > n.group->commit_index());
        // It wakes up with what its sockets hold from the past, and still takes itself for the leader.
        const std::uint64_t second = c.confirm(n);
        CHECK(n.group->is_leader());
        c.suspended.clear();
        for (int i = 0; i < 3000; i++) {
            c.step();
            REQUIRE(n.group->timeout(c.now).confirmed_round < second);
        }
    }
}

// ---------------------------------------------------------------------------------------------------------- transfer

TEST_CASE("leadership goes to the voter that was asked for, within a few milliseconds, and no entry is lost") {
    for (std::uint64_t seed = 1; seed <= 20; seed++) {
        INFO("seed " << seed);
        Cluster c(seed);
        Node& n = c.elect();
        c.propose_rate = 0.2;  // under load the others always lack an entry or two
        c.run(200);
        const NodeId to = 1 + n.options.self % 3;
        Effects e;
        REQUIRE(n.group->transfer(to, c.now, e));
        c.handle(n.options.self, e);
        CHECK(n.group->transferee() == to);
        const auto refused = n.group->propose(1, c.now, e);
        REQUIRE(!refused);
        CHECK(refused.error().code == Errc::not_leader);
        const auto again = n.group->transfer(0, c.now, e);
        REQUIRE(!again);
        CHECK(again.error().code == Errc::conflict);
        c.run(200);
        CHECK(c.leader() == to);
        CHECK(c.node(to).group->serves());
        CHECK(n.group->transferee() == 0);
        CHECK(c.elections == 2);
    }
}

TEST_CASE("a transfer to nobody in particular takes the longest log among the reachable") {
    Cluster c(21);
    Node& n = c.elect();
    const NodeId behind = 1 + n.options.self % 3, other = 1 + behind % 3;
    c.run(200);
    c.suspended.insert(behind);
    c.propose_rate = 0.2;
    c.run(200);
    c.suspended.clear();
    Effects e;
    REQUIRE(n.group->transfer(0, c.now, e));
    CHECK(n.group->transferee() == other);
}

TEST_CASE("a transfer that nobody takes ends after an election timeout") {
    Cluster c(22);
    Node& n = c.elect();
    c.run(200);
    const NodeId to = 1 + n.options.self % 3;
    c.suspended.insert(to);
    Effects e;
    REQUIRE(n.group->transfer(to, c.now, e));
    c.handle(n.options.self, e);
    c.run(n.options.election_timeout_ms - 10);
    CHECK(n.group->transferee() == to);
    c.run(20);
    CHECK(n.group->transferee() == 0);
    CHECK(n.group->serves());
    n.propose("x", c.now, e);
}

TEST_CASE("transfer refuses what is no other voter, and a group of one has nobody") {
    Cluster c(23);
    Node& n = c.elect();
    Effects e;
    const auto refused = [&](Node& from, NodeId to) {
        const auto status = from.group->transfer(to, c.now, e);
        REQUIRE(!status);
        return status.error().code;
    };
    CHECK(refused(n, n.options.self) == Errc::invalid_argument);
    CHECK(refused(n, 9) == Errc::invalid_argument);
    CHECK(refused(c.node(1 + n.options.self % 3), 0) == Errc::not_leader);
    Node alone;
    alone.start(0);
    CHECK(refused(alone, 0) == Errc::not_found);
}

// ---------------------------------------------------------------------------------------------------------- abstain

TEST_CASE("a leader that must not lead steps down at once, and votes for a successor") {
    Cluster c(24);
    Node& n = c.elect();
    c.run(200);
    c.suspended.insert(1 + n.options.self % 3);  // the successor needs this node's vote
    c.abstain(n.options.self, Abstains::from_leading);
    CHECK(!n.group->is_leader());
    Node& successor = c.elect();
    CHECK(&successor != &n);
    c.run(200);
    CHECK(n.last() == successor.last());

    // It asks nobody for a vote when that leader is gone, too, until it may.
    c.suspended.insert(successor.options.self);
    for (auto& [link, queue] : c.links)
        queue.clear();
    c.run(3000);
    for (auto& [link, queue] : c.links)
        CHECK(queue.empty());
    c.suspended = {successor.options.self};
    c.abstain(n.options.self, Abstains::from_nothing);
    CHECK(c.elect().group->term() > successor.group->term());
}

TEST_CASE("a node that abstains from all neither votes nor acknowledges, not even after a restart") {
    Cluster c(25);
    Node& n = c.elect();
    c.run(200);
    const NodeId silent = 1 + n.options.self % 3, other = 1 + silent % 3;
    c.propose_rate = 0.3;
    c.run(50);
    c.abstain(silent, Abstains::from_all);  // with writes under way, whose acknowledgement must not leave either
    c.suspended.insert(other);
    const auto says_nothing = [&] {
        for (int i = 0; i < 2000; i++) {
            c.step();
            const auto& sent = c.links[{silent, n.options.self}];
            REQUIRE(sent.empty());
        }
    };
    c.links[{silent, n.options.self}].clear();
    says_nothing();
    c.restart(silent);
    says_nothing();
    CHECK(!n.group->is_leader());
    c.abstain(silent, Abstains::from_nothing);
    c.elect();
}

TEST_CASE("the only voter leads whatever it is asked") {
    Node node;
    node.options.abstains = Abstains::from_leading;
    CHECK(node.start(0).serves);
    CHECK(node.group->abstain(Abstains::from_all, 1).serves);
}

// ---------------------------------------------------------------------------------------------------------- notice

TEST_CASE("followers of an idle leader hear of a commit from a notice, long before the next heartbeat") {
    for (const std::uint32_t notice_ms : {0u, 2u}) {
        Cluster c(5);
        for (auto& [id, n] : c.nodes) {
            n->options.commit_notice_ms = notice_ms;
            c.handle(id, n->start(c.now));
        }
        Node& leader = c.elect();
        std::uint64_t longest_ms = 0;
        for (int i = 0; i < 5; i++) {
            c.run(230);
            Effects e;
            const LogIndex index = leader.propose("x", c.now, e);
            c.handle(leader.options.self, e);
            while (leader.group->commit_index() < index)
                c.step();
            const std::uint64_t committed_ms = c.now;
            for (auto& [id, n] : c.nodes)
                while (n->group->commit_index() < index)
                    c.step();
            longest_ms = std::max(longest_ms, c.now - committed_ms);
        }
        INFO("notice after " << notice_ms << " ms, longest wait " << longest_ms << " ms");
        CHECK((longest_ms < 45) == (notice_ms > 0));
        // One notice for each commit: an idle group is back to its heartbeats.
        c.run(50);
        std::size_t on_way_max = 0;
        for (int i = 0; i < 200; i++) {
            c.step();
            for (const auto& [link, queue] : c.links)
                on_way_max = std::max(on_way_max, queue.size());
        }
        CHECK(on_way_max == 1);
    }
}

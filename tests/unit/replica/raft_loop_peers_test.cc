// The raft loop as one of three.
#include "three_loops.h"

namespace weir::replica::test {

TEST_CASE("three loops: no vote leaves before it is synced") {
    ThreeLoops three;
    Voter& former = three.elect();
    former.is_cut_off = true;
    three.after(former).disk_hangs = true;
    for (int i = 0; i < 100; i++) {
        three.run(50);
        REQUIRE(three.leader() == nullptr);
    }
    three.after(former).disk_hangs = false;
    three.commit(three.elect(), 1);
}

TEST_CASE("three loops: an entry is committed once two disks have synced it") {
    ThreeLoops three;
    Voter& leader = three.elect();
    Voter& follower = three.after(leader);
    follower.disk_hangs = three.after(follower).disk_hangs = true;
    Fate fate;
    leader.propose(fate);
    three.run(300);
    CHECK(!fate);
    follower.disk_hangs = false;
    three.run(50);
    CHECK(is_stored(fate));
}

TEST_CASE("three loops: a large entry is not sent again with every heartbeat, and arrives in the end") {
    constexpr std::size_t large = 1 << 20;
    ThreeLoops three(8 * large);
    Voter& leader = three.elect();
    Voter& slow = three.after(leader);
    slow.is_deaf = true;
    Fate fate;
    Proposal proposal = leader.proposal(fate);
    proposal.buffer->owned.emplace_back(large, 'x');
    proposal.buffer->bytes += large;
    leader.loop->on_message(message::Propose{std::move(proposal)});
    three.run(2'900);
    CHECK(is_stored(fate));
    CHECK(slow.bytes_sent_to < 4 * large);
    slow.is_deaf = false;
    three.run(1'500);
    CHECK(slow.loop->committed() == leader.loop->committed());
}

TEST_CASE("three loops: apply gets no entry before this node's own log has it") {
    for (const bool on_leader : {true, false}) {
        ThreeLoops three;
        Voter& leader = three.elect();
        Voter& slow = on_leader ? leader : three.after(leader);
        const LogIndex before = slow.last_committed.index;
        slow.disk_hangs = true;
        Fate fate;
        leader.propose(fate);
        three.run(300);
        CHECK(three.after(slow).last_committed.index > before);
        CHECK(slow.last_committed.index == before);
        slow.disk_hangs = false;
        three.run(50);
        CHECK(slow.last_committed.index > before);
    }
}

TEST_CASE("three loops: a follower keeps its log, so that it can bring a node back when it leads") {
    ThreeLoops three;
    Voter& former = three.elect();
    Voter& next = three.after(former);
    Voter& away = three.after(next);
    away.is_cut_off = true;
    three.commit(former, 10);
    next.checkpoint();
    former.is_cut_off = true;
    away.is_cut_off = false;
    REQUIRE(&three.elect() == &next);
    CHECK(!away.was_told_behind);
    three.commit(next, 1);
}

TEST_CASE("three loops: a node that has missed more than the kept log is told so, unless the log is kept for it") {
    for (const bool is_kept : {false, true}) {
        ThreeLoops three(30);
        Voter& leader = three.elect();
        Voter& away = three.after(leader);
        away.is_cut_off = true;
        if (is_kept) leader.loop->on_message(message::KeepLog{30, away.loop->committed()});
        three.commit(leader, 10);
        leader.checkpoint();
        away.is_cut_off = false;
        three.run(2'000);
        CHECK(away.was_told_behind == !is_kept);
        CHECK((away.loop->committed() == leader.loop->committed()) == is_kept);
    }
}

TEST_CASE("three loops: an entry that a former leader never stored is refused, and so are its duplicates") {
    ThreeLoops three;
    Voter& former = three.elect();
    former.is_cut_off = true;
    Fate first, early_duplicate, late_duplicate;
    const LogIndex index = former.leading.next_index;
    former.propose(first);
    former.loop->on_message(message::WaitOn{index, former.waiter(early_duplicate)});
    three.commit(three.elect(), 2);
    CHECK(!first);
    former.is_cut_off = false;
    three.run(500);
    REQUIRE(former.loop->committed() > index);
    former.loop->on_message(message::WaitOn{index, former.waiter(late_duplicate)});
    CHECK(is_error(first, Errc::not_leader));
    CHECK(is_error(early_duplicate, Errc::not_leader));
    CHECK(is_error(late_duplicate, Errc::not_leader));
}

TEST_CASE("three loops: without a majority the outcome of an entry is unknown, and it may be committed later") {
    ThreeLoops three;
    Voter& leader = three.elect();
    leader.is_cut_off = true;
    Fate fate;
    const LogIndex index = leader.leading.next_index;
    leader.propose(fate);
    leader.loop->on_message(message::GiveUp{});
    CHECK(is_error(fate, Errc::timed_out));
    leader.is_cut_off = false;
    three.run(400);
    CHECK(leader.loop->committed() == index);
    CHECK(is_error(fate, Errc::timed_out));
}

TEST_CASE("three loops: after a hand-over that fails, a new leadership begins where the log ends") {
    ThreeLoops three;
    Voter& leader = three.elect();
    const message::Leading before = leader.leading;
    three.after(leader).is_cut_off = true;
    Fate during, afterwards, duplicate;
    Proposal first = leader.proposal(during), second = leader.proposal(afterwards);
    Waiter waiter = leader.waiter(duplicate);
    leader.loop->on_message(message::HandOver{three.after(leader).id});
    CHECK(!leader.loop->leads());
    leader.loop->on_message(message::Propose{std::move(first)});
    three.run(700);
    REQUIRE(leader.loop->leads());
    CHECK(leader.leading.term == before.term);
    CHECK(leader.leading.next_index == before.next_index);
    leader.loop->on_message(message::Propose{std::move(second)});
    leader.loop->on_message(message::WaitOn{before.next_index, std::move(waiter)});
    CHECK(is_error(during, Errc::not_leader));
    CHECK(is_error(afterwards, Errc::not_leader));
    CHECK(is_error(duplicate, Errc::not_leader));
    three.commit(leader, 1);
}

TEST_CASE("three loops: a leader that is cut off confirms no read") {
    ThreeLoops three;
    Voter& leader = three.elect();
    const auto read = [&] {
        std::optional<Result<LogIndex>> answer;
        const auto done = [&answer](Result<LogIndex> index) { answer = std::move(index); };
        leader.loop->on_message(message::Confirm{done, three.clock.mono_us + 200'000});
        three.run(250);
        return answer.value();
    };
    CHECK(weir::test::ok(read()) == leader.loop->committed());
    leader.is_cut_off = true;
    CHECK(!read());
}

TEST_CASE("three loops: a node that restarts without a majority gets back to what it had applied, and no further") {
    ThreeLoops three;
    Voter& node = three.elect();
    three.commit(node, 3);
    const LogIndex applied = node.loop->committed();
    node.is_cut_off = true;
    Fate never;
    node.propose(never);
    three.run(50);
    three.start(node, applied);
    three.run(2'000);
    CHECK(node.loop->last_at_start() > applied);
    CHECK(node.loop->readable_from() == applied);
    CHECK(node.last_committed.index == applied);
}

}  // namespace weir::replica::test

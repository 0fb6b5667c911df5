// Three raft loops with their flushers and write-ahead logs, on simulated disks and one clock. The test plays admission
// and apply.
#pragma once

#include "log/entry.h"
#include "os/clock.h"
#include "replica/flusher.h"
#include "replica/raft_loop.h"
#include "support/ok.h"
#include "support/sim_clock.h"
#include "support/sim_disk.h"

#include <array>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

namespace weir::replica::test {

using Fate = std::optional<Status>;  // nullopt: no answer yet

inline bool is_error(const Fate& fate, Errc code) {
    return fate && !*fate && fate->error().code == code;
}
inline bool is_stored(const Fate& fate) {
    return fate && fate->has_value();
}

struct Voter {
    consensus::NodeId id = 0;
    os::SimDisk disk{1, {0, 0}};
    std::unique_ptr<Flusher> flusher;
    std::unique_ptr<RaftLoop> loop;
    std::deque<RaftMessage> inbox;
    message::Leading leading;  // the last one; next_index follows the proposals
    log::Committed last_committed;
    bool is_cut_off = false, disk_hangs = false, was_told_behind = false;
    bool is_deaf = false;  // its link is up, but what is sent to it does not arrive
    std::size_t bytes_sent_to = 0;

    Waiter waiter(Fate& fate) const {
        return {[&fate](IngestOutcome&& outcome) { fate = outcome.status; }, {}, leading.leadership_id};
    }
    Proposal proposal(Fate& fate) {
        Proposal made{
            leading.next_index, leading.leadership_id, std::make_shared<log::EntryBuffer>(), {waiter(fate)}, {}};
        leading.next_index.value++;
        made.buffer->owned.push_back(log::encode_entry_head(1, 0));
        made.buffer->bytes = made.buffer->owned[0].size();
        return made;
    }
    void propose(Fate& fate) { loop->on_message(message::Propose{proposal(fate)}); }
    void checkpoint() { loop->on_message(message::Checkpointed{last_committed.index, last_committed.term}); }
};

struct ThreeLoops {
    os::SimClock clock;
    std::array<Voter, 3> voters;
    std::uint64_t keep_bytes;

    explicit ThreeLoops(std::uint64_t keep = 1 << 20) : keep_bytes(keep) {
        for (std::size_t i = 0; i < voters.size(); i++) {
            voters[i].id = i + 1;
            start(voters[i], {});
        }
    }

    void start(Voter& v, LogIndex applied) {
        v.disk.crash();
        v.flusher.reset();
        v.inbox.clear();
        v.last_committed = {};
        auto wal = weir::test::ok(log::Wal::open(v.disk, "d/wal", {64 << 10, 1 << 20}));
        log::RecoveredShard recovered;
        recovered.start.membership = consensus::Membership{{{1, "1"}, {2, "2"}, {3, "3"}}}.encode();
        if (!wal->recovered().empty()) recovered = wal->recovered().begin()->second;
        v.flusher = std::make_unique<Flusher>(
            std::move(wal), v.disk, "d", 0, clock,
            Flusher::Outputs{[&v](ShardId, message::Persisted&& told) { v.inbox.emplace_back(std::move(told)); },
                             [](bool) {}, [](ShardId) {}, nullptr, [](const Error& error) { FAIL(error.detail); }});
        using Member = PeerLinks::Member;
        const PeerLinks peers{
            [this, &v](const Member& to, std::string&& bytes) {
                Voter& peer = voters.at(to.id - 1);
                peer.bytes_sent_to += bytes.size();
                if (!peer.is_deaf) peer.inbox.emplace_back(message::FromPeer{v.id, std::move(bytes)});
            },
            [this, &v](const Member& to) { return !v.is_cut_off && !voters.at(to.id - 1).is_cut_off; },
            [this](const Member& to, LogIndex) { voters.at(to.id - 1).was_told_behind = true; }};
        const auto admission = [&v](AdmissionMessage&& told) {
            if (const auto* leading = std::get_if<message::Leading>(&told)) v.leading = *leading;
        };
        v.loop = weir::test::ok(RaftLoop::start(
            {ShardId(0), 1, v.id * 7919, std::to_string(v.id), applied, keep_bytes}, clock, v.disk, "d/wal", recovered,
            {[&v](FlushJob&& job) { v.flusher->on_job(std::move(job)); },
             [&v](log::Committed&& entry) { v.last_committed = std::move(entry); }, admission, peers}));
    }

    void run(std::int64_t ms) {
        for (; ms > 0; ms -= 5) {
            clock.advance_ms(5);
            for (Voter& v : voters) {
                if (!v.disk_hangs) (void)v.flusher->step();
                for (RaftMessage& message : std::exchange(v.inbox, {}))
                    v.loop->on_message(std::move(message));
                (void)v.loop->step();
            }
        }
    }
    Voter* leader() {  // among those that are not cut off
        for (Voter& v : voters)
            if (!v.is_cut_off && v.loop->leads()) return &v;
        return nullptr;
    }
    Voter& elect() {
        run(3'000);
        REQUIRE(leader() != nullptr);
        return *leader();
    }
    Voter& after(const Voter& v) { return voters.at(v.id % voters.size()); }
    void commit(Voter& v, int entries) {
        for (; entries > 0; entries--) {
            Fate fate;
            v.propose(fate);
            run(50);
            REQUIRE(is_stored(fate));
        }
    }
};

}  // namespace weir::replica::test

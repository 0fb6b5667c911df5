// The other nodes as this one knows them: links, their last reports, and which of them a consensus message is for.
//
// A consensus message ends with the ids of its sender and its receiver (u64 each). A node may have to answer a member
// that its own log does not have yet, and must ignore what was meant for the directory that it replaced. In a raft_lz4
// message, what precedes the two ids is an LZ4 frame.
//
// All methods are thread-safe. The events run on the thread weir-links.
#pragma once

#include "base/clock.h"
#include "cluster/cluster_view.h"
#include "cluster/links.h"
#include "consensus/group.h"
#include "os/snapshot.h"
#include "record/fingerprint.h"

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cluster {

// Kinds of messages and calls between the nodes.
enum class LinkKind : std::uint8_t {
    raft = 1,
    report,
    behind,
    ingest,
    control,
    read,
    command,
    copy,
    raft_lz4,
    shard_status,
    shard_call,
    catch_up
};

inline Message link_message(LinkKind kind, std::string bytes) {
    return {static_cast<std::uint8_t>(kind), {}, std::move(bytes)};
}

// The wall clock that a majority agrees on: the median of the voters that this node reaches. Otherwise a leader whose
// clock is days ahead would close everybody's windows. Of two clocks in the middle, the one counts that is closer to
// what a majority last agreed on, or else the one that is behind. A shard with one voter also counts the nodes of the
// other shards.
class AgreedClock final : public Clock {
  public:
    explicit AgreedClock(Clock& own) : own_(own) {}
    std::int64_t wall_ms() override { return own_.wall_ms() + ahead_ms_.load(std::memory_order_relaxed); }
    std::int64_t monotonic_us() override { return own_.monotonic_us(); }
    std::int64_t elapsed_us() override { return own_.elapsed_us(); }
    bool is_wall_unchecked() override { return expects_others_ && !has_agreed_; }
    void expect_others() { expects_others_ = true; }  // the cluster has other shards
    // `ahead_ms`: each voter's clock minus this node's. One thread at a time.
    void agree(std::vector<std::int64_t> ahead_ms);
    std::int64_t own_offset_ms() const { return -ahead_ms_.load(std::memory_order_relaxed); }

  private:
    Clock& own_;
    std::atomic<std::int64_t> ahead_ms_{0};
    std::atomic<bool> expects_others_{false}, has_agreed_{false};
    std::optional<std::int64_t> epoch_ms_;  // the wall time at which elapsed_us() was 0, as a majority last saw it
};

class Peers {
  public:
    using Member = consensus::Membership::Member;
    struct Events {
        std::function<void(consensus::NodeId from, consensus::NodeId to, std::string&&)> raft;
        std::function<void(LogIndex)> behind;  // see replica::PeerLinks::is_behind
        std::function<void(IncomingCall)> called;
        std::function<void()> changed;                                              // a node came or went
        std::function<void(const Link&, std::string_view)> shard_status = nullptr;  // no bytes: the link has ended
        std::function<log::History()> history = nullptr;                            // this node's own
    };
    // Errors: as Links::open(). Events begin with start().
    static Result<std::unique_ptr<Peers>> open(LinksOptions options, Listener listener, Events events, Clock& clock);
    void start() { links_->start(); }
    void close() { owned_links_.reset(); }  // no event runs afterwards; nothing but agreed_clock() may be called

    Links& links() { return *links_; }
    AgreedClock& agreed_clock() { return agreed_clock_; }
    void set_voters(std::vector<std::string> names);    // whose clocks count; at first those of the list
    void compress(bool is_on) { compresses_ = is_on; }  // large consensus messages that leave the machine
    // A node that is no member yet holds the shard that it expects to join, and hears the reports of all.
    void set_shard(ShardId id, bool is_member);
    ShardId shard() const { return ShardId(shard_); }
    std::vector<SeenNode> seen() const;               // the others, except members of other shards
    std::vector<Link> outsiders() const;              // connected, and not members of this shard
    std::string name_of(consensus::NodeId id) const;  // of a member that has sent a consensus message; else ""

    bool reaches(const Member& to) const { return peer_of(*peers_.get(), to) != nullptr; }
    bool is_congested(const Member& to) const;
    // One thread at a time.
    void send_raft(consensus::NodeId from, const Member& to, std::string&& bytes);
    std::uint64_t silent_ms(const Member& of, bool as_leader);  // see consensus::GroupOptions
    std::uint64_t sent_bytes() const { return sent_bytes_; }    // by send_raft()
    void tell_behind(std::string_view name, LogIndex index);
    void send_report(const Report& report);
    // Links::call(), and waits for the answer. Not from an event.
    Result<std::string> ask(std::string_view peer, Message request, std::chrono::milliseconds timeout);

  private:
    struct Peer {
        Link link;                  // session 0: not connected
        bool has_reported = false;  // in this session
        Report report;
        std::string directory_id;
        std::uint32_t log = 0;           // its number
        LogIndex had;                    // the highest commit index that this directory has reported in that log
        bool has_other_history = false;  // as of its last report
        bool is_local = false;
        std::optional<ShardId> member_of;  // nullopt: it is in no cluster yet

        // It has forgotten what it acknowledged, so it must neither vote nor be voted for.
        bool has_lost_entries() const { return report.phase == Report::Phase::serving && report.log_end < had; }
        bool takes_part() const {
            return has_reported && report.phase == Report::Phase::serving && !has_lost_entries() && !has_other_history;
        }
    };
    struct Compressed {  // followers mostly get the same message, one after the other
        record::Fingerprint of;
        std::string bytes;
    };
    using ByName = std::map<std::string, Peer, std::less<>>;
    using Names = std::map<consensus::NodeId, std::string>;

    Peers(Events events, Clock& clock) : events_(std::move(events)), agreed_clock_(clock) {}
    void change(const std::string& name, const std::function<void(Peer&)>& how);
    void on_hello(const Link& link, const Hello& hello);
    void on_disconnected(const Link& link);
    void on_message(const Link& link, Message message);
    void on_report(const Link& link, Report report);
    void on_raft(const Link& link, Message message);
    void agree_on_time();
    const Peer* peer_of(const ByName& peers, const Member& member) const;  // null: it takes no part in consensus

    Events events_;
    std::string self_;
    std::atomic<std::uint16_t> shard_{0};
    std::atomic<bool> is_member_{false}, compresses_{false};
    std::atomic<std::uint64_t> sent_bytes_{0};
    Compressed compressed_;  // send_raft()'s
    std::atomic<std::int64_t> busy_until_us_{0};
    os::Snapshot<std::vector<std::string>> voters_{nullptr};
    AgreedClock agreed_clock_;
    os::Snapshot<ByName> peers_{std::make_shared<ByName>()};
    os::Snapshot<Names> names_{std::make_shared<Names>()};
    Links* links_ = nullptr;              // also for the events that run while it is destroyed
    std::unique_ptr<Links> owned_links_;  // last: its events use the rest
};

}  // namespace weir::cluster

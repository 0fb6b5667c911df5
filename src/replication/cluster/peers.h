// The other nodes as this one knows them: links, their last reports, and which of them a consensus message is for.
//
// A consensus message ends with the ids of its sender and its receiver (u64 each). A node may have to answer a member
// that its own log does not have yet, and must ignore what was meant for the directory that it replaced.
//
// All methods are thread-safe. The events run on the thread weir-links.
#pragma once

#include "base/clock.h"
#include "cluster/cluster_view.h"
#include "cluster/links.h"
#include "consensus/group.h"
#include "os/snapshot.h"

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace weir::cluster {

// Kinds of messages and calls between the nodes.
enum class LinkKind : std::uint8_t { raft = 1, report, behind, ingest, control, read, command, copy };

inline Message link_message(LinkKind kind, std::string bytes) {
    return {static_cast<std::uint8_t>(kind), {}, std::move(bytes)};
}

// The wall clock that a majority agrees on: the median of those that this node reaches, its own included. Otherwise a
// leader whose clock is days ahead would close everybody's windows. Of two clocks, the one counts that is closer to
// what three last agreed on, or else the one that is behind.
class AgreedClock final : public Clock {
  public:
    explicit AgreedClock(Clock& own) : own_(own) {}
    std::int64_t wall_ms() override { return own_.wall_ms() + ahead_ms_.load(std::memory_order_relaxed); }
    std::int64_t monotonic_us() override { return own_.monotonic_us(); }
    std::int64_t elapsed_us() override { return own_.elapsed_us(); }
    void agree(const std::vector<PeerStatus>& peers);  // one thread at a time

  private:
    Clock& own_;
    std::atomic<std::int64_t> ahead_ms_{0};
    std::optional<std::int64_t> epoch_ms_;  // the wall time at which elapsed_us() was 0, as a majority last saw it
};

class Peers {
  public:
    using Member = consensus::Membership::Member;
    struct Events {
        std::function<void(consensus::NodeId from, consensus::NodeId to, std::string&&)> raft;
        std::function<void(LogIndex log_start)> behind;  // a leader's log begins after this node's ends
        std::function<void(IncomingCall)> called;
        std::function<void()> changed;  // a node came or went
    };
    // Errors: as Links::open(). Events begin with start().
    static Result<std::unique_ptr<Peers>> open(LinksOptions options, Listener listener, Events events, Clock& clock);
    void start() { links_->start(); }
    void close() { owned_links_.reset(); }  // no event runs afterwards; nothing but agreed_clock() may be called

    Links& links() { return *links_; }
    Clock& agreed_clock() { return agreed_clock_; }
    std::vector<SeenNode> seen() const;               // the others
    std::string name_of(consensus::NodeId id) const;  // of a member that has sent a consensus message; else ""

    bool reaches(const Member& to) const;
    void send_raft(consensus::NodeId from, const Member& to, std::string&& bytes);
    void tell_behind(const Member& to, LogIndex log_start);
    void send_report(const Report& report);
    // Links::call(), and waits for the answer. Not from an event.
    Result<std::string> ask(std::string_view peer, Message request, std::chrono::milliseconds timeout);

  private:
    struct Peer {
        Link link;                  // session 0: not connected
        bool has_reported = false;  // in this session
        Report report;
    };
    using ByName = std::map<std::string, Peer, std::less<>>;

    Peers(Events events, Clock& clock);
    void change(const std::string& name, const std::function<void(Peer&)>& how);
    void on_message(const Link& link, Message message);
    Link link_to(const Member& member) const;

    Events events_;
    AgreedClock agreed_clock_;
    os::Snapshot<ByName> peers_;
    os::Snapshot<std::map<consensus::NodeId, std::string>> names_;
    Links* links_ = nullptr;              // also for the events that run while it is destroyed
    std::unique_ptr<Links> owned_links_;  // last: its events use the rest
};

}  // namespace weir::cluster

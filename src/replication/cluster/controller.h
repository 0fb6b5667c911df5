// The controller looks after this node's part in the cluster. Ten times a second it reports to the others, takes a
// cluster view (cluster_view.h) and acts on it:
//
//   on every node   how much log to keep; whether writes can succeed; what status pages show
//   on the leader   changing the members to match the roster; handing over when this node is in trouble; the entry
//                   "view live"; finishing statements whose node has died; how fast ingest may run ahead of the others;
//                   raising the data format
//
// commands.cc has what an operator can ask for.
//
// Owner: the thread weir-controller. Public methods are thread-safe.
#pragma once

#include "cluster/cluster_view.h"
#include "cluster/founding.h"
#include "cluster/hello.h"
#include "cluster/peers.h"
#include "cluster/state.h"
#include "os/inbox.h"
#include "os/progress.h"
#include "os/snapshot.h"
#include "shard/local_shard.h"

#include <atomic>
#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace weir::cluster {

// What requests need to know of the cluster.
struct WriteHealth {
    Status may_write;                   // ClusterView::may_write()
    std::int64_t failing_since_us = 0;  // if that is an error; monotonic
    std::int64_t led_at_us = 0;         // when a leader and a majority were last in reach
    bool was_led = false;               // that has been so since its start; else led_at_us is the start
    bool has_joined = false;            // this node has its role, and a cluster that began without data has all voters
    bool has_caught_up = false;         // with the leader, once since its start
    LogIndex known_end;

    bool fails_with(Errc code) const { return !may_write && may_write.error().code == code; }
};

struct ControllerOptions {
    Hello hello;
    std::string version, sqlite;
    std::uint64_t wal_keep = 0;
    std::function<bool(ObjectId view)> is_building;  // as of the shard's visible index
    std::function<void()> finish_statements;         // on the leader, once a second
    std::function<void(std::string why)> removed;    // this node's directory is no member any more
    bool holds_format = false;
    bool compresses = false;  // cluster.compression
    // See ShardSet; they run on the controller's thread.
    std::function<Members()> shard_nodes = nullptr;  // in the place of hello.members, for a shard other than 0
    std::function<std::vector<Member>()> all_nodes = nullptr;
    std::function<void(const Roster&)> ticked = nullptr;
    ReadShards shards = nullptr;
    // Called with the index of an entry that would free space, when this node's disk is too full to reach that entry.
    // The call is repeated on every tick while the node is stuck.
    std::function<void(LogIndex)> cannot_reach_drop = nullptr;
};

constexpr std::chrono::milliseconds hand_over_max{1'000};

class Controller {
  public:
    Controller(ControllerOptions options, Peers& peers);
    ~Controller() { stop(); }
    void stop();

    // Before the shard runs.
    void tell_waiting(Report::Phase phase, std::string for_what);
    // This node asks for a copy that reaches `log_end` and `from`. All nodes keep their log from there until it has
    // caught up, for an hour at most.
    void expect_copy(LogIndex log_end, LogIndex from);
    // `shard` must outlive stop(). `is_new`: this node has just founded a cluster without data.
    void attach(shard::LocalShard& shard, const ClusterIdentity& identity, bool is_new);
    void set_http(const std::string& address) {
        post([this, address] { report_.http = address; });
    }
    void set_token_secret_print(std::uint64_t print) {
        post([this, print] { report_.token_secret_print = print; });
    }
    void set_connections(const std::vector<std::string>& names) {
        post([this, names] { report_.connections = names; });
    }
    void set_kafka(const std::string& address) {
        post([this, address] { report_.kafka = address; });
    }

    void wake() { inbox_.interrupt(); }
    void view_built(ObjectId view) {
        post([this, view] { built_views_.insert(view); });
    }
    // Hands leadership over, and waits up to a second for that. The node does not lead again while another one can.
    void step_down();

    std::shared_ptr<const WriteHealth> write_health() const { return write_health_.get(); }
    std::shared_ptr<const ClusterState> state() const { return state_.get(); }
    std::string leader_name() const;  // now; "": not known
    // See RunCommand. `other_shard`: the state of the shard that the command is for, unless that is this node's.
    Result<std::string> run(const Command& command, const ReadState& other_shard = nullptr);
    void called(const IncomingCall& call);  // LinkKind::command

  private:
    void post(std::function<void()> work) { (void)inbox_.post(std::move(work)); }
    void tick();
    void update_report();
    ClusterView take_view() const;
    void note_links(const ClusterView& cluster_view);
    void update_peers(const ClusterView& cluster_view);
    void follow_scrubs(const ClusterView& cluster_view);
    void watch_full_disk(const ClusterView& cluster_view);
    void stop_if_removed(const ClusterView& cluster_view) const;
    void lead(const ClusterView& cluster_view);
    void raise_format(Format wanted);
    void hand_over(consensus::NodeId to, std::string reason, std::function<void(Status)> begun);
    void carry_out(const Command& command, const std::function<void(Status)>& done);
    void change_roster(const ClusterView& cluster_view, const Command& command,
                       const std::function<void(Status)>& done);
    Status send_to_leader(const Command& command, const std::string& leader);
    Result<std::string> wait_for_effect(const Command& command, const ReadState& read);
    void publish(const ClusterView& cluster_view);
    void note_election(const ClusterView& cluster_view);
    LogIndex committed_before(std::int64_t at_us) const;
    std::int64_t lag_ms(const NodeState& node, std::int64_t now_us) const;
    bool wait_until(const std::function<bool()>& condition, std::chrono::milliseconds timeout);

    ControllerOptions options_;
    Peers& peers_;
    Clock& clock_;
    std::atomic<shard::LocalShard*> shard_{nullptr};
    os::Inbox<std::function<void()>> inbox_{SIZE_MAX};
    os::Progress ticks_;
    os::Snapshot<WriteHealth> write_health_{nullptr};
    os::Snapshot<ClusterState> state_{nullptr};
    std::atomic<bool> stopping_{false};

    Report report_;
    std::vector<Report> last_reports_;  // of all nodes, at the last tick
    std::int64_t busy_until_us_ = 0;    // until then it ticks often
    std::set<ObjectId> built_views_;
    std::vector<ObjectId> proposed_live_;  // within this second
    std::int64_t keep_until_us_ = 0, next_second_us_ = 0, next_hand_over_us_ = 0, next_raise_us_ = 0;
    Format raising_to_ = format_newest;  // what was proposed last
    std::string cut_off_from_;           // ClusterView::cut_off_from(), once that has lasted
    std::int64_t links_fine_at_us_ = 0;
    LogIndex progress_index_;  // report_.applied, as watch_full_disk() last saw it
    std::int64_t progressed_us_ = 0;
    bool waits_for_voters_ = false, is_leaving_ = false;
    std::deque<std::pair<LogIndex, std::int64_t>> commits_;  // when each index was first known to be committed
    std::vector<Election> elections_;
    std::int64_t scrub_asked_at_ms_ = 0;  // the latest on another node
    std::uint64_t election_count_ = 0;
    std::vector<Member> wanted_peers_;
    std::set<std::string> warned_;  // nodes whose warning is in the log
    std::jthread thread_;
};

}  // namespace weir::cluster

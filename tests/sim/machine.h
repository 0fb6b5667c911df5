// One machine of a simulated cluster: a World, and the process on it. The process does without threads what
// server/cluster_member.cc and cluster/controller.cc do with them: it gets and installs a copy, runs its Node, reports
// to the others, and acts on a cluster::ClusterView.
#pragma once

#include "cluster/cluster_view.h"
#include "shard/copy.h"
#include "sim/network.h"
#include "sim/one_node.h"

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

namespace weir::sim {

class Machine {
  public:
    struct Outputs {
        // Blocks, as on a real link, so the whole cluster goes on inside it.
        std::function<Result<std::string>(std::size_t sender, const shard::CopyRequest&)> ask_for_copy;
        std::function<void(std::size_t sender)> copy_begins;
        std::function<void()> applied;                           // after each entry
        std::function<std::vector<shard::AskSender>()> senders;  // for healing. They answer at once
    };
    struct Counts {
        std::uint64_t crashes = 0, copies = 0, failed_copies = 0, copies_when_behind = 0, replaced = 0;
        std::uint64_t restored = 0, taken_rewritten = 0, copies_for_damage = 0;  // segments that were healed
    };

    Machine(std::size_t number, std::uint64_t seed, std::uint64_t keep_bytes, Network& network, Outputs outputs);

    // Before the first start. A founder that is alone is a single node until it is restarted after join().
    void found(bool is_alone);
    void join() { is_alone_ = false; }
    void start();
    // One piece of work. It may be called from within ask_for_copy.
    void step(std::uint64_t choice);
    void cut_power_after(std::uint64_t operations) {
        if (!world.power_is_cut()) world.cut_at = world.real_disk.operations() + operations;
    }
    void kill() { is_killed_ = true; }  // at its next step; the machine lives on
    void wipe();                        // of a machine that is down
    // What a disk or an operator can do to a machine that was killed. Returns what it was; "": nothing.
    std::string damage(Prng& prng);
    Status spoil_open_log(bool cuts);  // deletes or cuts all its files

    bool is_up() const { return is_up_; }
    bool is_ending() const { return is_killed_ || world.dead || world.power_is_cut(); }
    Node* node() const { return is_ending() ? nullptr : node_.get(); }  // null: its shard does not run
    std::string address() const;
    bool is_new() const { return own_.is_new; }
    cluster::ClusterView view() const;  // its shard must run
    Status scrub();                     // likewise
    const Counts& counts() const { return counts_; }

    World world;
    bool may_be_removed = false;
    bool may_be_damaged = false;
    bool heals_segments = false;  // while it runs, as shard::Scrubber does

  private:
    using Member = consensus::Membership::Member;
    struct Peer {
        cluster::SeenNode seen;
        std::int64_t heard_us = 0;
    };

    void end();
    void receive();
    Status enter();
    Status copy_from(std::size_t sender);
    Result<std::string> spoil_files(Prng& prng);
    void heal();
    Status install();
    Status open_node();
    Seat seat();
    std::size_t machine_of(const Member& member) const;  // machines_count: it does not serve, or is not known
    std::uint64_t silent_ms(const Member& of, bool as_leader) const;
    std::vector<cluster::SeenNode> others() const;
    void tick();
    void update_report();
    void lead(const cluster::ClusterView& cluster_view);

    const std::size_t number_;
    const std::uint64_t keep_bytes_;
    Network& network_;
    Outputs outputs_;
    Counts counts_;
    std::uint64_t directory_ = 1;
    bool founds_ = false, is_alone_ = false;
    bool lost_power_ = false, was_damaged_ = false;
    std::map<std::string, std::string> older_files_;  // of the shard's folder, by path

    // What goes with the process.
    bool is_up_ = false, is_killed_ = false, is_entering_ = false, is_behind_ = false;
    std::unique_ptr<Node> node_;
    cluster::SeenNode own_;
    std::array<Peer, machines_count> peers_;
    std::map<consensus::NodeId, std::size_t> machines_by_id_;
    std::set<ObjectId> built_views_;
    std::string failed_sender_;
    LogIndex copy_must_reach_;
    std::int64_t next_tick_us_ = 0, next_try_us_ = 0, next_heal_us_ = 0;
};

}  // namespace weir::sim

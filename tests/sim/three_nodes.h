// A simulated cluster: three machines, their links, a client, and the faults that meet them. One seed is one history.
// With five machines, an operator also adds and removes nodes.
//
// Checked all the time: one leader per term; a committed entry never changes; equal tables at equal index; an event
// that was sent once is no duplicate; a confirmed read index covers what was committed before the question.
// Checked by finish(): any two of three voters accept events; the healed cluster has three voters and accepts events;
// the checks of checks.h, on every node.
#pragma once

#include "sim/client.h"
#include "sim/machine.h"
#include "sim/network.h"

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::sim {

using Tally = std::map<std::string, std::uint64_t>;  // how often something happened, by its name

// Time is counted in steps: about 2,000 are a second.
class ThreeNodes {
  public:
    ThreeNodes(std::uint64_t seed, std::uint64_t keep_bytes, std::size_t machines = cluster::voters_min);

    // One machine founds the cluster; `with_data`: after a time as a single node. The others start, empty.
    void found(bool with_data);
    void run(std::uint64_t steps);
    bool run_until(const char* what, const std::function<bool()>& condition);  // false: a violation
    // Ends all faults, and waits until three voters have applied the same and every event has its answer.
    void finish();

    void keep_down(std::size_t number, std::uint64_t steps);
    Machine& machine(std::size_t number) { return *machines_[number]; }
    std::optional<std::size_t> leader() const;  // of the highest term
    bool has_three_voters() const;
    std::string violation() const;  // "": none
    Tally tally() const;

    double fault_chance = 0, command_chance = 0;  // a step
    void send_large_events() { client_.sends_large_events = true; }
    void allow_damage();  // before found()
    std::function<void(std::size_t sender, std::size_t receiver)> on_copy;
    std::function<void(Node&)> on_leader;  // at each step of a node that takes events
    // Set: finish() checks this instead, and tables are not compared. Rewrites make them differ between nodes.
    std::function<std::string()> own_check;
    // Set: tables are compared in spite of own_check, as far as this leaves them in a digest.
    std::function<std::string(std::string)> comparable;
    // Set: as the catalog does, it repeats the second half of a statement only once a second, and frees the name of a
    // view that apply refuses.
    bool acts_as_catalog = false;

  private:
    struct Stall {  // of a thread, or of the whole process
        std::uint64_t until = 0;
        std::optional<Node::Part> part;
    };

    void step();
    void fail(std::string what) { machines_[0]->world.fail(std::move(what)); }
    Result<std::string> ask_for_copy(std::size_t receiver, std::size_t sender, const shard::CopyRequest& request);
    std::vector<shard::AskSender> senders_for(std::size_t receiver);
    void compare_tables(Node& node);
    void watch_leader(std::size_t number);
    void use(Node& node);
    void define(Node& node);
    void read(Node& node);
    bool answer_all(const char* what, const std::function<bool()>& also);
    bool is_at_rest() const;
    std::string check();
    // faults.cc
    void make_fault();
    void watch_damage(std::size_t number);
    void end_faults();
    void disturb_copy(std::size_t sender, std::size_t receiver);
    void disturb_links(std::size_t number, std::uint64_t until);
    void hand_over();
    void give_command();
    bool has_all_members() const;

    const std::uint64_t seed_;
    Prng prng_;
    std::uint64_t now_ = 0;
    Network network_;
    Client client_;
    Tally tally_;
    std::vector<std::unique_ptr<Machine>> machines_;
    std::array<std::uint64_t, machines_count> down_until_{};
    std::array<Stall, machines_count> stalls_;
    std::optional<std::size_t> to_wipe_;
    std::optional<std::size_t> damaged_;  // until it has applied an entry after damaged_at_
    LogIndex damaged_at_;
    bool client_rests_ = false;
    bool is_whole_ = false;  // it has had three voters, and none was wiped since

    std::map<Term, std::string> leaders_;     // their addresses
    std::map<LogIndex, std::string> tables_;  // as the first node had them there
    Term handing_over_;                       // the term whose leader has begun to
    std::optional<log::DefineView> last_view_;
    std::map<std::pair<ObjectId, bool>, std::uint64_t> repeat_at_;  // by Loose::id and Loose::dropping
    std::map<ObjectId, LogIndex> dropped_views_;
};

}  // namespace weir::sim

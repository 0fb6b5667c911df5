// The story of `weir demo --nodes 3`: it notices a node that was killed, says what the cluster does about it, starts
// the node again, and checks that the node has every acknowledged event.
//
// Owner: the demo's thread, which calls look() between two requests.
#pragma once

#include "cli/console.h"
#include "cli/demo/own_nodes.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::cli {

constexpr std::int64_t demo_restart_after_s = 6;

// What the demo's writes were told so far.
struct DemoAcknowledged {
    std::int64_t stored = 0;  // a lower bound: after a lost connection, a stored event is answered as a duplicate
    std::string index;        // of the last answer
    std::int64_t at_us = 0;   // when it came
};

class DemoFailover {
  public:
    // `nodes` and `console` outlive it.
    DemoFailover(OwnNodes& nodes, std::size_t leader, const Console& console)
        : nodes_(nodes), console_(console), clock_(*console.clock), watched_(nodes.size()), leader_(leader) {}

    // Errors: io (a node does not start again), corrupt (a node lacks acknowledged events).
    Status look(const DemoAcknowledged& acknowledged);
    // "kill -9 812"
    std::string kill_command() const { return concat("kill -9 ", nodes_[leader_].pid()); }

  private:
    enum class Phase : std::uint8_t { up, down, starting, catching_up };
    struct Watched {
        Phase phase = Phase::up;
        std::int64_t down_at_us = 0;
        int failed_starts = 0;
    };
    // Between the lines of counts, which a terminal shows.
    void say(const std::string& line) const { console_.say((console_.err_is_terminal ? "\r\x1b[K" : "") + line); }
    void on_end(std::size_t index);
    Status look_at(std::size_t index, const DemoAcknowledged& acknowledged);
    Status check_events(std::size_t index, const DemoAcknowledged& acknowledged);
    void look_for_leader();

    OwnNodes& nodes_;
    const Console& console_;
    Clock& clock_;
    std::vector<Watched> watched_;
    std::size_t leader_;
    bool is_whole_ = true;           // all nodes are up, and the user was told so
    bool is_write_awaited_ = false;  // a node was lost, and no write has been acknowledged since
    std::int64_t last_write_us_ = 0;
    std::int64_t last_gap_us_ = 0;  // between the last two acknowledgements
    std::int64_t asked_at_us_ = 0;
};

}  // namespace weir::cli

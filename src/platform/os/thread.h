// Threads with names, so that top, gdb and perf tell them apart.
#pragma once

#include <string>
#include <string_view>
#include <thread>
#include <utility>

namespace weir::os {

// Names the calling thread; the kernel keeps the first 15 bytes.
void name_this_thread(std::string_view name);

// For work that goes on for milliseconds, every 100 us or so: whoever waits for this core has it first.
// The kernel by itself looks only with each tick, 4 ms apart, and an idle core beside does not help: it takes nothing
// over from a busy one for a wait as short as that. Costs under a microsecond where nobody waits. Gives away at most
// three quarters of the calling thread's time, for others may always have work.
void let_others_run();

// The same for loops with small steps: others run after each `steps` of them.
class Pauses {
  public:
    explicit Pauses(unsigned steps) : steps_(steps) {}
    void step() {
        if (++done_ < steps_) return;
        done_ = 0;
        let_others_run();
    }

  private:
    const unsigned steps_;
    unsigned done_ = 0;
};

// Starts `body()` on a thread called `name`. The destructor of what it returns joins. A machine that cannot start a
// thread cannot run us: the process ends then. `body` is moved to the thread; what it borrows must outlive the join.
template <class Body>
std::jthread start_thread(std::string name, Body body) noexcept {
    return std::jthread([name = std::move(name), body = std::move(body)]() mutable {
        name_this_thread(name);
        body();
    });
}

}  // namespace weir::os

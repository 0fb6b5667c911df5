// PollBell: wakes a loop that waits in epoll or poll, from any thread.
#pragma once

#include "os/descriptor.h"

#include <atomic>

namespace weir::os {

class PollBell {
  public:
    PollBell();

    int descriptor() const { return counter_.descriptor(); }  // readable after ring(), until hear()
    // Makes a system call only for the first ring since the last hear().
    void ring();
    // The loop calls this when the descriptor is readable, before it looks for work. A ring() after that ends the next
    // wait. Called at another time, it could miss a write that is under way, and leave the descriptor readable for
    // good.
    void hear();

  private:
    const Descriptor counter_;
    std::atomic<bool> has_rung_{false};
};

}  // namespace weir::os

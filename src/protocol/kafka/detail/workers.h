// A few threads for work that would block the loop. A task goes to the one that has the fewest.
// Each connection has one such request at a time, which bounds the tasks. Owner: the loop.
#pragma once

#include "os/inbox.h"

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <thread>
#include <vector>

namespace weir::kafka {

class Workers {
  public:
    using Task = std::function<void(std::size_t worker)>;

    Workers(const std::string& name, std::size_t count);
    ~Workers() { stop(); }

    void post(Task task);
    void stop();  // waits for the running tasks, and drops the others

  private:
    std::deque<os::Inbox<Task>> inboxes_;
    std::vector<std::jthread> threads_;
};

}  // namespace weir::kafka

// A thread that runs tasks in order. Owner: the door's loop.
#pragma once

#include "os/inbox.h"

#include <cstddef>
#include <functional>
#include <string>
#include <thread>

namespace weir::intake {

class TaskThread {
  public:
    using Task = std::function<void()>;

    explicit TaskThread(std::string name, std::size_t tasks_max = SIZE_MAX);
    ~TaskThread() { tasks_.close(); }  // waits for the running task, and drops the others

    bool post(Task task) { return tasks_.post(std::move(task), 1); }  // false: `tasks_max` have not ended yet

  private:
    void run();

    os::Inbox<Task> tasks_;
    std::jthread thread_;
};

}  // namespace weir::intake

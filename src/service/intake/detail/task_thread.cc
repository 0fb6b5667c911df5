#include "intake/detail/task_thread.h"

#include "os/thread.h"

#include <chrono>
#include <utility>
#include <vector>

namespace weir::intake {

TaskThread::TaskThread(std::string name, std::size_t tasks_max)
    : tasks_(tasks_max), thread_(os::start_thread(std::move(name), [this] { run(); })) {}

void TaskThread::run() {
    std::vector<Task> tasks;
    while (!tasks_.closed()) {
        tasks_.wait_for(std::chrono::hours(1));
        tasks_.drain_held(tasks);
        for (const Task& task : tasks) {
            if (tasks_.closed()) return;
            task();
            tasks_.release(1);
        }
        tasks.clear();
    }
}

}  // namespace weir::intake

// Threads for work that would block an event loop. Tasks begin in the order in which they were posted.
//
// Owner: the thread that posts. stop() may come from another one, once nobody posts.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace weir::os {

class TaskPool {
  public:
    using Task = std::function<void()>;
    struct Options {
        std::size_t threads = 1;
        std::size_t cost_max = SIZE_MAX;  // of the tasks that have not ended; without it, the owner bounds them
        bool starts_on_demand = false;    // otherwise all threads run, with their heaps, when the constructor returns
    };

    TaskPool(std::string name, Options options);
    ~TaskPool() { stop(); }

    // False: the pool has stopped, or `cost` does not fit. An idle pool takes any cost. After true, exactly one of
    // `task` and `on_dropped` runs.
    bool post(Task task, std::size_t cost = 1, Task on_dropped = {});
    void stop();  // drops the tasks that wait, and waits for those that run

    // Calls `task` with each number below `tasks`, on the calling thread and on those that are free, and returns when
    // all calls have ended. A single task runs on the calling thread.
    void run_each(std::size_t tasks, const std::function<void(std::size_t)>& task);

    std::size_t count() const { return options_.threads; }
    static std::size_t thread_index();  // inside a task: from 0 to count() - 1

  private:
    struct Waiting {
        Task task, on_dropped;
        std::size_t cost = 0;
    };
    void add_thread();
    void serve();

    const std::string name_;
    const Options options_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::deque<Waiting> waiting_;
    std::size_t open_count_ = 0, open_cost_ = 0;  // of the tasks that wait or run
    bool is_stopped_ = false;
    std::vector<std::jthread> threads_;
};

}  // namespace weir::os

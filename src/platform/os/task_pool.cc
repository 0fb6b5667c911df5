#include "os/task_pool.h"

#include "os/thread.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <memory>
#include <utility>

namespace weir::os {
namespace {

thread_local std::size_t index_in_pool = 0;

}  // namespace

TaskPool::TaskPool(std::string name, Options options) : name_(std::move(name)), options_(options) {
    while (!options_.starts_on_demand && threads_.size() < options_.threads)
        add_thread();
}

std::size_t TaskPool::thread_index() {
    return index_in_pool;
}

void TaskPool::add_thread() {
    // A thread's first allocation reserves addresses for its heap, which must not count against a later memory limit.
    std::promise<std::unique_ptr<int>> runs;
    const auto has_begun = runs.get_future();
    threads_.push_back(start_thread(name_, [this, index = threads_.size(), told = std::move(runs)]() mutable {
        index_in_pool = index;
        told.set_value(std::make_unique<int>());
        serve();
    }));
    if (!options_.starts_on_demand) has_begun.wait();
}

bool TaskPool::post(Task task, std::size_t cost, Task on_dropped) {
    std::unique_lock lock(mutex_);
    if (is_stopped_ || (open_count_ > 0 && open_cost_ + cost > options_.cost_max)) return false;
    waiting_.push_back({std::move(task), std::move(on_dropped), cost});
    open_cost_ += cost;
    const bool are_all_busy = ++open_count_ > threads_.size();
    lock.unlock();
    if (are_all_busy && threads_.size() < options_.threads) add_thread();
    changed_.notify_one();
    return true;
}

void TaskPool::run_each(std::size_t tasks, const std::function<void(std::size_t)>& task) {
    struct Turns {
        std::atomic<std::size_t> begun{0}, ended{0};
        std::promise<void> all_ended;
    };
    if (tasks == 0) return;
    const auto turns = std::make_shared<Turns>();
    const std::future<void> when_ended = turns->all_ended.get_future();
    // A thread that comes after this function has returned gets no number, so it never touches `task`.
    const auto take_turns = [turns, tasks, call = &task] {
        for (std::size_t number = turns->begun++; number < tasks; number = turns->begun++) {
            (*call)(number);
            if (++turns->ended == tasks) turns->all_ended.set_value();
        }
    };
    for (std::size_t i = 0; i < std::min(tasks - 1, count()); ++i)
        post(take_turns);
    take_turns();
    when_ended.wait();
}

void TaskPool::serve() {
    std::unique_lock lock(mutex_);
    while (true) {
        changed_.wait(lock, [this] { return is_stopped_ || !waiting_.empty(); });
        if (is_stopped_) return;
        Waiting next = std::move(waiting_.front());
        waiting_.pop_front();
        lock.unlock();
        next.task();
        next.task = next.on_dropped = nullptr;  // frees what they hold, outside of the lock
        lock.lock();
        open_cost_ -= next.cost;
        --open_count_;
    }
}

void TaskPool::stop() {
    std::unique_lock lock(mutex_);
    is_stopped_ = true;
    const std::deque<Waiting> dropped = std::exchange(waiting_, {});
    lock.unlock();
    changed_.notify_all();
    for (const Waiting& one : dropped)
        if (one.on_dropped) one.on_dropped();
    threads_.clear();
}

}  // namespace weir::os

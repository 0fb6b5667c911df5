#include "os/task_pool.h"

#include <catch2/catch_test_macros.hpp>

#include <array>
#include <atomic>
#include <latch>
#include <vector>

namespace weir::os {
namespace {

TEST_CASE("task pool: one thread runs tasks in order") {
    std::vector<int> ran;
    std::latch done(3);
    TaskPool pool("test", {});
    for (const int number : {1, 2, 3}) {
        CHECK(pool.post([&, number] {
            ran.push_back(number);
            done.count_down();
        }));
    }
    done.wait();
    CHECK(ran == std::vector{1, 2, 3});
}

TEST_CASE("task pool: run_each() calls each number once, also while all threads are busy") {
    TaskPool pool("test", {.threads = 2});
    std::latch met(3), released(1);
    pool.run_each(3, [&met](std::size_t) { met.arrive_and_wait(); });
    for (int i = 0; i < 2; ++i)
        pool.post([&released] { released.wait(); });
    std::vector<int> calls(5);
    pool.run_each(calls.size(), [&calls](std::size_t number) { ++calls[number]; });
    CHECK(calls == std::vector(5, 1));
    released.count_down();
    pool.stop();
}

TEST_CASE("task pool: tasks run side by side, each thread with its own index") {
    for (const bool on_demand : {false, true}) {
        std::array<std::atomic<int>, 3> tasks_by_index{};
        std::latch met(4);
        TaskPool pool("test", {.threads = 3, .starts_on_demand = on_demand});
        for (int i = 0; i < 3; ++i) {
            pool.post([&] {
                ++tasks_by_index.at(TaskPool::thread_index());
                met.arrive_and_wait();
            });
        }
        met.arrive_and_wait();
        for (const std::atomic<int>& count : tasks_by_index)
            CHECK(count == 1);
    }
}

TEST_CASE("task pool: a running task counts against the bound; stop() waits for it and drops the others") {
    std::latch runs(1), dropped(1);
    bool has_ended = false, has_second_run = false;
    TaskPool pool("test", {.cost_max = 10});
    const auto first = [&] {
        runs.count_down();
        dropped.wait();
        has_ended = true;
    };
    CHECK(pool.post(first, 6));
    runs.wait();
    CHECK_FALSE(pool.post([] {}, 5));
    CHECK(pool.post([&] { has_second_run = true; }, 4, [&] { dropped.count_down(); }));
    pool.stop();
    CHECK(has_ended);
    CHECK_FALSE(has_second_run);
    CHECK_FALSE(pool.post([] {}, 0));
}

TEST_CASE("task pool: an idle pool takes a task above its bound") {
    CHECK(TaskPool("test", {.cost_max = 10}).post([] {}, 11));
}

}  // namespace
}  // namespace weir::os

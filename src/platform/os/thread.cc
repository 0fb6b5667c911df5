#include "os/thread.h"

#include "os/clock.h"
#include "os/priority.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <pthread.h>
#include <sched.h>
#include <unistd.h>

namespace weir::os {

void name_this_thread(std::string_view name) {
    char text[16] = {};
    std::memcpy(text, name.data(), std::min(name.size(), sizeof text - 1));
    // Cannot fail for the calling thread and a text that fits; if it does, the thread keeps its parent's name.
    (void)::pthread_setname_np(::pthread_self(), text);
}

void lower_thread_priority(int nice) {
    (void)!::nice(nice);  // on Linux each thread has its own
}

std::size_t usable_cores() {
    cpu_set_t cores;
    if (::sched_getaffinity(0, sizeof cores, &cores) != 0) return 1;
    return static_cast<std::size_t>(std::max(CPU_COUNT(&cores), 1));
}

void let_others_run() {
    // Beside programs that always have work sched_yield() gives away nine tenths of a core: a thread's own time bounds
    // what it gives.
    static constexpr std::int64_t given_for_one = 3, credit_us_max = 20'000;
    thread_local std::int64_t credit_us = credit_us_max, back_us = 0;
    RealClock clock;
    const std::int64_t now_us = clock.monotonic_us();
    credit_us = std::min(credit_us + given_for_one * (now_us - back_us), credit_us_max);
    back_us = now_us;
    if (credit_us <= 0) return;
    (void)::sched_yield();  // never fails on Linux
    back_us = clock.monotonic_us();
    credit_us -= back_us - now_us;
}

}  // namespace weir::os

#include "os/priority.h"

#include <algorithm>
#include <sched.h>
#include <unistd.h>

namespace weir::os {

void lower_thread_priority(int nice) {
    (void)!::nice(nice);  // on Linux each thread has its own
}

std::size_t usable_cores() {
    cpu_set_t cores;
    if (::sched_getaffinity(0, sizeof cores, &cores) != 0) return 1;
    return static_cast<std::size_t>(std::max(CPU_COUNT(&cores), 1));
}

}  // namespace weir::os

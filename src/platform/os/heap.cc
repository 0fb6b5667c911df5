#include "os/heap.h"

#include "base/limits.h"

#include <malloc.h>

namespace weir::os {

void begin_heap() {
    mallopt(M_MMAP_THRESHOLD, static_cast<int>(limits::mib));
    mallopt(M_TRIM_THRESHOLD, static_cast<int>(4 * limits::mib));
    mallopt(M_ARENA_MAX, 4);
}

void return_freed_memory() {
    malloc_trim(0);
}

}  // namespace weir::os

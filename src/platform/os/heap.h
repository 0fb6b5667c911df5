// What the C library's allocator keeps of freed memory.
#pragma once

#include <cstddef>

namespace weir::os {

// For a server: blocks of 1 MiB and more, which come with large bodies, their columns and entries, go back to the
// machine once they are freed; in the heap they would leave holes that nothing fills. Those of usual batches stay: to
// get their pages anew each time took an eighth of the cpu of ingest. Before other threads begin.
void begin_heap();
// For a process that allocates the same large blocks again and again, and whose threads would wait for each other's
// page faults: a sixteenth of its memory limit may stay free in a heap.
void keep_freed_memory(std::size_t limit_bytes);
// Gives back what lies free. It takes some ms where that is much.
void return_freed_memory();

}  // namespace weir::os

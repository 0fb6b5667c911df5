// How much of the machine's processors a thread gets, and how many there are. Defined in thread.cc.
#pragma once

#include <cstddef>

namespace weir::os {

// Raises the calling thread's nice value by `nice`, for good.
void lower_thread_priority(int nice);
// The cores that this process may run on; at least 1.
std::size_t usable_cores();

}  // namespace weir::os

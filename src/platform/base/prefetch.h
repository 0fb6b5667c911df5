// Asks the CPU to load memory into its cache.
#pragma once

namespace weir {

// g++ 12 takes a function that does nothing but prefetch for one without effect, and drops its calls (a look-up then
// costs three times as much); the empty asm is an effect.
inline void prefetch_line(const void* at) {
    __builtin_prefetch(at);
    asm volatile("" : : "r"(at));
}

}  // namespace weir

// arc4random(3) for a program that holds libstdc++ and Expat. They would take glibc's, which came with glibc 2.36, and
// the program could not start on an older one.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <sys/random.h>

// Both libraries ask for a few bytes, and getrandom(2) gives up to 256 in one piece.
extern "C" void arc4random_buf(void* buffer, std::size_t size) noexcept {
    // Only a kernel without getrandom(2), or a filter that forbids it, can make this fail: there is no chance to be had
    // then.
    if (::getrandom(buffer, size, 0) != static_cast<ssize_t>(size)) std::abort();
}

extern "C" std::uint32_t arc4random() noexcept {
    std::uint32_t value = 0;
    arc4random_buf(&value, sizeof value);
    return value;
}

#include "os/poll_bell.h"

#include "base/check.h"

#include <cstdint>
#include <sys/eventfd.h>
#include <unistd.h>

namespace weir::os {

PollBell::PollBell() : counter_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
    CHECK(descriptor() >= 0);  // fails only if the process has no free descriptor
}

void PollBell::ring() {
    if (has_rung_.exchange(true, std::memory_order_acq_rel)) return;
    const std::uint64_t one = 1;
    // Cannot fail: the counter is 0 or 1.
    (void)!::write(descriptor(), &one, sizeof one);
}

void PollBell::hear() {
    if (!has_rung_.load(std::memory_order_acquire)) return;
    std::uint64_t count = 0;
    (void)!::read(descriptor(), &count, sizeof count);
    has_rung_.exchange(false, std::memory_order_acq_rel);
}

}  // namespace weir::os

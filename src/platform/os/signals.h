// Signals as something main waits for, instead of handlers that may run anywhere.
#pragma once

#include "base/result.h"

#include <initializer_list>
#include <signal.h>
#include <string_view>

namespace weir::os {

// A write to a closed socket or pipe answers EPIPE, one beyond the limit of a file's size EFBIG, instead of ending the
// process without a word. For the whole process.
void ignore_write_signals();

// What stderr gets when the process ends by SIGSEGV or SIGBUS, and by SIGABRT, up to 1,000 bytes each; it ends as it
// would have. Files that a library maps and believes can be the cause, and nothing else would say so. Whoever has the
// signals already, a sanitizer, keeps them. For the whole process; call it once.
void say_at_crash(std::string_view wrong_read, std::string_view abort);

// SIGTERM, SIGINT and what else the caller wants, blocked and read from a descriptor for as long as the object lives.
// Take it in main before any other thread starts: threads inherit the mask. Owner: the thread that took it. Children
// made by os::Child start with an empty mask and default actions.
class StopSignals {
  public:
    // Errors: io (no descriptor).
    static Result<StopSignals> take(std::initializer_list<int> others = {});
    StopSignals(StopSignals&& other) noexcept;
    StopSignals& operator=(StopSignals&&) = delete;
    ~StopSignals();  // gives the caller's thread its old mask back

    // The signal that came, 0 when `timeout_ms` has passed; -1 waits without end. Several of one kind count as one.
    // Errors: io.
    Result<int> wait(int timeout_ms);
    // Readable when a signal waits; for owners with an event loop.
    int fd() const { return fd_; }

  private:
    StopSignals(int fd, sigset_t before) : fd_(fd), before_(before) {}
    int fd_;
    sigset_t before_;
};

}  // namespace weir::os

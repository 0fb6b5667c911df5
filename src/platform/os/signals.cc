#include "os/signals.h"

#include "base/check.h"

#include <array>
#include <cerrno>
#include <poll.h>
#include <string>
#include <sys/signalfd.h>
#include <system_error>
#include <unistd.h>
#include <utility>

namespace weir::os {
namespace {

Error signal_error(const char* act, int err) {
    return Error{Errc::io, concat(act, ": ", std::generic_category().message(err)), err};
}

// A handler finds nothing but what has a fixed place.
struct LastWords {
    std::array<char, 1000> text{};
    std::size_t size = 0;

    void set(std::string_view words) { size = words.copy(text.data(), text.size()); }
};
constinit LastWords at_wrong_read, at_abort;

void on_crash(int signal, siginfo_t* facts, void*) {
    const LastWords& words = signal == SIGABRT ? at_abort : at_wrong_read;
    static_cast<void>(::write(STDERR_FILENO, words.text.data(), words.size) == 0);
    // The default action is back. What read a wrong address does so again, and a core dump shows it there.
    if (facts->si_code <= 0) ::raise(signal);
}

}  // namespace

void say_at_crash(std::string_view wrong_read, std::string_view abort) {
    at_wrong_read.set(wrong_read);
    at_abort.set(abort);
    for (const int signal : {SIGSEGV, SIGBUS, SIGABRT}) {
        struct sigaction before {};
        CHECK(::sigaction(signal, nullptr, &before) == 0);
        if (before.sa_handler != SIG_DFL) continue;
        struct sigaction action {};
        action.sa_sigaction = on_crash;
        action.sa_flags = static_cast<int>(SA_SIGINFO | SA_RESETHAND);
        CHECK(::sigaction(signal, &action, nullptr) == 0);
    }
}

void ignore_write_signals() {
    struct sigaction action {};
    action.sa_handler = SIG_IGN;
    CHECK(::sigaction(SIGPIPE, &action, nullptr) == 0);
    CHECK(::sigaction(SIGXFSZ, &action, nullptr) == 0);
}

Result<StopSignals> StopSignals::take(std::initializer_list<int> others) {
    sigset_t wanted;
    sigset_t before;
    ::sigemptyset(&wanted);
    ::sigaddset(&wanted, SIGTERM);
    ::sigaddset(&wanted, SIGINT);
    for (const int other : others)
        ::sigaddset(&wanted, other);
    CHECK(::pthread_sigmask(SIG_BLOCK, &wanted, &before) == 0);
    int fd = ::signalfd(-1, &wanted, SFD_CLOEXEC | SFD_NONBLOCK);
    if (fd < 0) {
        int err = errno;
        ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
        return signal_error("signalfd", err);
    }
    return StopSignals(fd, before);
}

StopSignals::StopSignals(StopSignals&& other) noexcept : fd_(std::exchange(other.fd_, -1)), before_(other.before_) {}

StopSignals::~StopSignals() {
    if (fd_ < 0) return;
    ::close(fd_);
    ::pthread_sigmask(SIG_SETMASK, &before_, nullptr);
}

Result<int> StopSignals::wait(int timeout_ms) {
    while (true) {
        pollfd entry{fd_, POLLIN, 0};
        int n = ::poll(&entry, 1, timeout_ms);
        if (n == 0) return 0;
        // Other signals (a debugger's stop, a profiler's tick) cut the wait short; it then starts anew, which may only
        // lengthen it.
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return signal_error("poll", errno);
        signalfd_siginfo got{};
        ssize_t bytes = ::read(fd_, &got, sizeof got);
        if (bytes == ssize_t{sizeof got}) return static_cast<int>(got.ssi_signo);
        if (bytes < 0 && (errno == EAGAIN || errno == EINTR)) continue;
        return signal_error("read a signal", bytes < 0 ? errno : EIO);
    }
}

}  // namespace weir::os

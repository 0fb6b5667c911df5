#include "cli/offline/offline.h"

#include "base/reason.h"
#include "base/wire.h"
#include "cli/client/client.h"
#include "os/process.h"
#include "stream/state_store.h"

#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <system_error>
#include <unistd.h>

namespace weir::cli {
namespace {

// No signal ends this process before `maker` has ended, and it holds open nothing of the maker's: neither the lock of a
// data directory nor the pipe that somebody reads to its end.
[[noreturn]] void inherit(const std::string& folder, pid_t maker) {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, nullptr);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    setsid();
    close_range(0, ~0u, 0);
    for (int signal = 0; getppid() == maker;)
        sigwait(&all, &signal);
    std::error_code ignored;
    std::filesystem::remove_all(folder, ignored);
    _exit(0);
}

}  // namespace

Result<os::DirLock> share_data_dir(os::Disk& disk, const std::string& data_dir) {
    if (!TRY(disk.exists(data_dir + "/weir.identity")) && !TRY(disk.exists(data_dir + "/wal"))) {
        return make_error(Errc::not_found, data_dir,
                          " is not a Weirhouse data directory: it contains neither weir.identity nor wal");
    }
    return os::DirLock::share(data_dir);
}

ObjectId id_in_key(std::string_view key) {
    beu64 packed;
    std::memcpy(&packed, key.data() + 1, sizeof packed);
    return ObjectId::from_packed(packed);
}

Exit tell_unlocked(const Console& console, const Error& why) {
    std::string next = advice_to_look(why);
    if (next.empty()) next = "--data DIR";
    if (why.code == Errc::conflict)
        next = "stop the server first (SIGTERM); to check a running server, use: weir status";
    if (console.wants_json) console.write(error_document(problem_of(why)) + '\n');
    return console.fail(exit_of(why.code), printable(why.detail), next);
}

std::string advice_to_look(const Error& why) {
    if (why.code == Errc::disk_full) return "set TMPDIR to a folder with more free space";
    if (why.reason == Reason::no_temp_folder) return "set TMPDIR to a folder that can be written to";
    if (why.os_errno == EACCES || why.os_errno == EPERM) return "run this as the user that owns the data directory";
    return {};
}

void TempCleaner::watch(const os::TempFolder& folder) {
    const pid_t maker = getpid();
    pid_ = fork();
    if (pid_ == 0) inherit(folder.path(), maker);
}

TempCleaner::~TempCleaner() {
    if (pid_ < 0) return;
    kill(pid_, SIGKILL);
    waitpid(pid_, nullptr, 0);
}

Status take_lock_disk_space(os::Disk& disk, const std::string& dir) {
    constexpr std::uint64_t lock_bytes = 4096;
    const auto take = [&]() -> Status {
        TRY(disk.make_dirs(dir));
        return TRY(disk.open(dir + "/lock.mdb", os::OpenMode::create))->allocate(lock_bytes);
    };
    const Status taken = take();
    if (taken) return {};
    const Error& why = taken.error();
    return with_reason(
        Reason::no_temp_folder,
        {why.code,
         concat("allocate the state store's lock file: ", std::strerror(why.os_errno), apply::elsewhere_advice),
         why.os_errno});
}

Status try_state(os::Disk& disk, const std::string& dir) {
    TRY(take_lock_disk_space(disk, dir));
    const int child = fork();
    if (child < 0) return Error{Errc::io, concat("fork: ", std::strerror(errno)), errno};
    if (child == 0) {
        (void)os::die_with_parent();
        for (const int signal : {SIGBUS, SIGSEGV, SIGABRT})
            ::signal(signal, SIG_DFL);
        const int silence = ::open("/dev/null", O_WRONLY | O_CLOEXEC);
        dup2(silence, STDERR_FILENO);
        const auto state = stream::open_lmdb(dir, state_map_bytes);
        if (state) static_cast<void>(state.value()->scan("", [](std::string_view, std::string_view) { return true; }));
        _exit(0);
    }
    int status = 0;
    while (waitpid(child, &status, 0) < 0 && errno == EINTR) {
    }
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return {};
    return make_error(Errc::corrupt, dir, "/data.mdb is damaged: reading it crashes the reader");
}

}  // namespace weir::cli

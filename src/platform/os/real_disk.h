// os::Disk on POSIX.
#pragma once

#include "os/descriptor.h"
#include "os/disk.h"

#include <functional>
#include <memory>
#include <string>

namespace weir::os {

std::unique_ptr<Disk> make_real_disk(std::function<void(const Error&)> on_damage = nullptr);

// An advisory lock on dir/LOCK and on `dir` itself for as long as the object lives: two processes never share a data
// directory, not either where somebody took LOCK for a leftover and removed it.
class DirLock {
  public:
    // Waits up to 2 s where its holder is gone: a child that it was just starting may have it for a moment.
    // Errors: conflict (another process holds it; its pid is in detail), io.
    static Result<DirLock> take(const std::string& dir);
    // For who only reads `dir`: beside others that do, and never beside one that has taken it. Makes and writes
    // nothing. Waits and errors as take().
    static Result<DirLock> share(const std::string& dir);

  private:
    DirLock(int fd, int folder_fd) : fd_(fd), folder_fd_(folder_fd) {}
    Status hold(int how, const std::string& dir) const;
    // Either may be absent. The file stays: removing it would let a second process lock a name that a third then makes
    // anew.
    Descriptor fd_, folder_fd_;
};

}  // namespace weir::os

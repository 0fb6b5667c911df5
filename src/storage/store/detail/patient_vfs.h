// A VFS of SQLite whose writes wait for room. A commit that finds the disk full is rolled back, and its rows stand
// nowhere else: so what found no room is written again once there is some. https://www.sqlite.org/vfs.html
//
// Owner: the thread of the connection that is open on it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace weir::store::detail {

class PatientVfs {
  public:
    // As the VFS `base` (empty: the operating system's) in all else. `wait_for_disk_space` returns once another try may
    // be worth it; false: there will be none, and the write fails. Connections on it must be closed before it goes.
    PatientVfs(const std::string& base, std::function<bool()> wait_for_disk_space);
    ~PatientVfs();
    PatientVfs(const PatientVfs&) = delete;
    PatientVfs& operator=(const PatientVfs&) = delete;

    const std::string& name() const;
    // As of the last commit; 0: there was none.
    std::uint64_t database_pages() const;

  private:
    struct Vfs;
    std::unique_ptr<Vfs> vfs_;
};

}  // namespace weir::store::detail

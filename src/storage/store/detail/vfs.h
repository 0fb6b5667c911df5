// Our VFSs of SQLite (https://www.sqlite.org/vfs.html). Each wraps another. Private to store/.
#pragma once

#include "base/result.h"
#include "store/detail/sqlite.h"
#include "store/spill.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace weir::store::detail {

// The VFS `base_name` (empty: the operating system's) under a new name, with `open` to open its files. Connections on
// it must be closed before it goes.
struct WrappingVfs : sqlite3_vfs {
    WrappingVfs(const std::string& base_name, decltype(xOpen) open);
    WrappingVfs(const WrappingVfs&) = delete;
    WrappingVfs& operator=(const WrappingVfs&) = delete;
    ~WrappingVfs() { sqlite3_vfs_unregister(this); }

    sqlite3_vfs* base = nullptr;
    std::string name;
};

// It checks every page that it reads (checked_vfs.cc). A page that fails is SQLITE_CORRUPT.
std::shared_ptr<const WrappingVfs> checked_vfs(const std::string& base);

// Two bits are set, so that one flipped bit of the header cannot switch the checks off.
constexpr int checksum_reserve_bytes = 12;

// For sqlite3_file_control(): the pages of this database have room for checksums. The header in the file may say so
// only later, because a checkpoint can write other pages before the first one.
constexpr int control_write_checksums = 0x77656972;
// The same, with a pointer to a bool: whether the unused bytes of B-tree pages are written as zeros. The database must
// have checksums and pointer maps, and must never have had zeroed_pages_max pages.
constexpr int control_zero_unused = control_write_checksums + 1;
constexpr std::int64_t zeroed_pages_max = (1 << 25) - 1;
// With a pointer to an int64: the pages as of the last commit. Later ones are not checked. To make room for a new root
// page, SQLite may move a page of the open transaction, and then reads its place although that was never written.
constexpr int control_committed_pages = control_write_checksums + 2;

// Its writes wait for room. A commit that finds the disk full is rolled back, and its rows stand nowhere else: so what
// found no room is written again once there is some. Owner: the thread of the connection that is open on it.
struct PatientVfs : WrappingVfs {
    PatientVfs(const std::string& base_name, std::function<bool()> wait);

    // Returns once another try may be worth it; false: there will be none, and the write fails.
    const std::function<bool()> wait_for_disk_space;
    std::uint64_t database_pages = 0;  // as of the last commit; 0: there was none
};

// Its temporary files are those of a SpillSpace.
class SpillVfs : public WrappingVfs {
  public:
    // `error` gets the reason when a file fails, because SQLite passes on only a code. It and `space` outlive the VFS.
    SpillVfs(const std::string& base_name, SpillSpace& space, std::optional<Error>& error);

  private:
    struct File;

    SpillSpace& space_;
    std::optional<Error>& error_;
};

}  // namespace weir::store::detail

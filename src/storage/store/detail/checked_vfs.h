// A VFS of SQLite that checks every page that it reads. A page that fails is SQLITE_CORRUPT.
//
//   the database  If its header reserves checksum_reserve_bytes in each page, the page ends with {s1 u32 | s2 u32}:
//                 the checksum of SQLite's log over the bytes before, begun with the page's number. Programs that do
//                 not write these must not write to such a database.
//   its log       Each frame has SQLite's own checksum, which SQLite itself only reads after a crash.
//
// https://www.sqlite.org/fileformat2.html#checksum_algorithm
#pragma once

#include <memory>
#include <string>

namespace weir::store::detail {

// Two bits are set, so that one flipped bit of the header cannot switch the checks off.
constexpr int checksum_reserve_bytes = 12;

// For sqlite3_file_control(): the pages of this database have room for checksums. The header in the file may say so
// only later, because a checkpoint can write other pages before the first one.
constexpr int control_write_checksums = 0x77656972;

// As the VFS `base` (empty: the operating system's) in all else. Connections on it must be closed before it goes.
class CheckedVfs {
  public:
    explicit CheckedVfs(const std::string& base);

    const std::string& name() const;

  private:
    struct Vfs;
    static std::shared_ptr<Vfs> make(const char* base);

    std::shared_ptr<Vfs> vfs_;
};

}  // namespace weir::store::detail

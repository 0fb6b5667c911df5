// Where a query keeps what is too large for its memory: SQLite's sorts and temporary tables, and the rows of joins.
// Its files are lists of extents. The first extents are in memory, and the others share one file on disk.
//
// Owner: the thread of the reader that uses it.
#pragma once

#include "base/limits.h"
#include "base/result.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <vector>

namespace weir::store {

class SpillDisk {
  public:
    virtual ~SpillDisk() = default;
    virtual Result<std::uint64_t> grow() = 0;  // its new size. Errors: too_large, which says why
    virtual Status write(std::uint64_t offset, std::string_view bytes) = 0;
    virtual Status read(std::uint64_t offset, std::span<char> bytes) = 0;
};

class SpillSpace {
  public:
    static constexpr std::size_t extent_bytes = 256 * limits::kib;

    // `disk` outlives this object. Null: all extents are in memory.
    SpillSpace(SpillDisk* disk, std::size_t memory_bytes_max) : disk_(disk), memory_bytes_max_(memory_bytes_max) {}
    bool has_disk() const { return disk_ != nullptr; }
    void forget_disk();  // it is empty again. No file may be open

  private:
    friend class SpillFile;
    struct Extent {
        std::unique_ptr<char[]> memory = {};
        std::uint64_t offset = 0;  // on the disk, if it has no memory
    };
    Result<Extent> take();
    void give_back(const Extent& extent);

    SpillDisk* disk_;
    std::size_t memory_bytes_max_, memory_bytes_ = 0;
    std::uint64_t disk_bytes_ = 0, taken_disk_bytes_ = 0;
    std::vector<std::uint64_t> free_offsets_;  // below taken_disk_bytes_
};

// Errors of all functions: too_large (no memory is left), and those of the disk.
class SpillFile {
  public:
    explicit SpillFile(SpillSpace& space) : space_(space) {}  // which outlives it
    SpillFile(const SpillFile&) = delete;
    SpillFile& operator=(const SpillFile&) = delete;
    ~SpillFile() { truncate(0); }

    std::uint64_t size() const { return size_; }
    Status write(std::uint64_t offset, std::string_view bytes);      // a gap before `offset` holds any bytes
    Status read(std::uint64_t offset, std::span<char> bytes) const;  // which end at or before size()
    void truncate(std::uint64_t size);

  private:
    SpillSpace& space_;
    std::vector<SpillSpace::Extent> extents_;
    std::uint64_t size_ = 0;
};

}  // namespace weir::store

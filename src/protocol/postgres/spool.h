// The rows of one result, between the query and the client. A query runs to its end at once, so that cursors and slow
// clients hold no worker. The first MiB stays in memory, and the rest goes into a file without a name.
//
// Rows are kept as our engine gives them, because the format is only known when they are fetched. A block has
// whole rows, about 64 KiB of them, as statement/packed_values.h writes them.
//
// Owner: one thread at a time, which may block.
#pragma once

#include "os/disk.h"
#include "postgres/budget.h"
#include "postgres/problem.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::postgres {

inline constexpr std::size_t row_bytes_max = 16 << 20;

// What all spools of a port share.
struct SpoolSpace {
    os::Disk& disk;
    std::string folder;
    Budget file_bytes, files;
    Budget memory{16 << 20};  // when it is used up, small results go into files too
    std::atomic<std::uint64_t> last_name{0};
};

class Spool {
  public:
    // `memory` pays for the block that is being read from the file.
    Spool(SpoolSpace& space, Budget& memory, std::size_t width);

    Checked<> add(const std::vector<store::Value>& row);
    Checked<> end_block();  // also after the last row

    // False: there are no more. The values are valid until the next call.
    Checked<bool> next(std::vector<store::Value>& row);
    void rewind() {
        next_block_ = 0;
        unread_ = {};
    }

  private:
    struct Block {
        std::string bytes;  // empty: they are in the file
        std::uint64_t offset = 0;
        std::size_t size = 0;
    };
    Checked<> write_to_file();

    SpoolSpace& space_;
    const std::size_t width_;
    Share in_memory_, in_file_, descriptor_, buffered_;
    std::unique_ptr<os::File> file_;
    std::vector<Block> blocks_;
    std::string buffer_;  // the block that is being written or read
    std::size_t next_block_ = 0;
    std::string_view unread_;
};

}  // namespace weir::postgres

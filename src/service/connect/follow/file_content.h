// An open file that may grow or shrink at any time, and its lines. Owner: one thread.
#pragma once

#include "base/result.h"
#include "connect/follower.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace weir::connect {

class FileContent {
  public:
    // Takes the descriptor over.
    FileContent(int descriptor, std::string name, Unpack unpack)
        : descriptor_(descriptor), name_(std::move(name)), unpack_(unpack) {}
    FileContent(const FileContent&) = delete;
    FileContent& operator=(const FileContent&) = delete;
    ~FileContent();

    // Describes the file as it is now.
    Result<adapters::StoredFile> facts() const { return adapters::describe_open_file(descriptor_, name_); }
    // Fewer bytes only at the end of the file. Errors: io.
    Result<std::string> stored_bytes(std::int64_t offset, std::int64_t count) const;
    bool is_packed() const;

    // These two unpack a compressed file: from its start again, if `offset` is more than look_back_bytes before the
    // last one. Errors: io, corrupt.
    static constexpr std::int64_t look_back_bytes = 4096;
    Result<std::string> bytes(std::int64_t offset, std::int64_t count);
    Result<std::int64_t> size();

  private:
    const int descriptor_;
    const std::string name_;
    const Unpack unpack_;
    Unpacked unpacked_;
    std::string window_;  // unpacked bytes from window_at_ on
    std::int64_t window_at_ = 0;
};

// The length of the whole lines with which `text` begins, at most `lines_max`. In a table, quotes may hold line ends.
std::size_t whole_lines_bytes(std::string_view text, bool is_table, std::int64_t lines_max);

}  // namespace weir::connect

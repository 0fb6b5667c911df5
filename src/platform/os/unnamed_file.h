// A temporary file without a name. Its space returns when its last descriptor closes, also after a crash, and a process
// that may open nothing for writing can be handed one.
#pragma once

#include "base/result.h"
#include "os/descriptor.h"

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace weir::os {

// Errors of all functions: io.
class UnnamedFile {
  public:
    static Result<UnnamedFile> create(const std::string& dir);  // on the disk of `dir`
    explicit UnnamedFile(int fd) : fd_(fd) {}                   // takes it over

    int fd() const { return fd_.descriptor(); }
    Result<std::uint64_t> free_bytes() const;                         // of its disk
    Status reserve(std::uint64_t offset, std::uint64_t bytes) const;  // writes there will find room
    Status clear() const;
    Status write(std::uint64_t offset, std::string_view bytes) const;
    Status read(std::uint64_t offset, std::span<char> bytes) const;  // all of them

  private:
    Descriptor fd_;
};

}  // namespace weir::os

// A file that a library maps and reads. What was read counts as memory of this process (its resident set) until
// somebody else needs it, so a state of gigabytes would look like a leak, and be one to whoever limits it. Any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <string>

namespace weir::os {

class MappedFile {
  public:
    // A read of a page brings its neighbours into memory.
    static constexpr std::size_t random_read_bytes = 64 << 10;

    // The file at `path`, which is mapped by now, shared, and stays where it is. Some `resident_max` bytes of it are
    // left to the process.
    MappedFile(const std::string& path, std::size_t resident_max);

    // `bytes` more of it came into memory, at most. Every so often this hands all of it back: the system keeps it
    // cached, and the next read of a page takes a microsecond more.
    void was_read(std::size_t bytes);
    bool is_known() const { return size_ > 0; }  // else nothing is handed back: there is no /proc, or no such mapping

  private:
    const std::size_t resident_max_;
    void* begin_ = nullptr;
    std::size_t size_ = 0;
    std::atomic<std::size_t> read_bytes_{0};
};

}  // namespace weir::os

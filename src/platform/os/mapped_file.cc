#include "os/mapped_file.h"

#include <cinttypes>
#include <cstdio>
#include <fstream>
#include <sys/mman.h>
#include <sys/stat.h>

namespace weir::os {

MappedFile::MappedFile(const std::string& path, std::size_t resident_max) : resident_max_(resident_max) {
    struct ::stat file {};
    if (::stat(path.c_str(), &file) != 0) return;
    std::ifstream maps("/proc/self/maps");
    for (std::string line; size_ == 0 && std::getline(maps, line);) {
        void* begin = nullptr;
        void* end = nullptr;
        std::uint64_t inode = 0;
        char sharing = 0;
        // "7f0000000000-7f0040000000 r--s 00000000 fe:00 1234   /path"; only a shared one can be read again as it was.
        if (std::sscanf(line.c_str(), "%p-%p %*3c%c %*s %*s %" SCNu64, &begin, &end, &sharing, &inode) == 4 &&
            sharing == 's' && inode == file.st_ino) {
            begin_ = begin;
            size_ = static_cast<std::size_t>(static_cast<char*>(end) - static_cast<char*>(begin));
        }
    }
}

void MappedFile::was_read(std::size_t bytes) {
    if (read_bytes_.fetch_add(bytes, std::memory_order_relaxed) + bytes < resident_max_) return;
    read_bytes_.store(0, std::memory_order_relaxed);
    if (is_known()) (void)::madvise(begin_, size_, MADV_DONTNEED);
}

}  // namespace weir::os

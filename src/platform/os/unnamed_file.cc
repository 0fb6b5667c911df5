#include "os/unnamed_file.h"

#include <cerrno>
#include <cstdlib>
#include <fcntl.h>
#include <sys/statvfs.h>
#include <system_error>
#include <unistd.h>

namespace weir::os {
namespace {

Error unnamed_file_error(const std::string& act, int err) {
    return {Errc::io, concat("cannot ", act, " a temporary file: ", std::generic_category().message(err)), err};
}

}  // namespace

Result<UnnamedFile> UnnamedFile::create(const std::string& dir) {
    int fd = ::open(dir.c_str(), O_TMPFILE | O_EXCL | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0 && (errno == EOPNOTSUPP || errno == EISDIR)) {  // some file systems need a name for a moment
        std::string path = dir + "/weir.spill-XXXXXX";
        fd = ::mkostemp(path.data(), O_CLOEXEC);
        if (fd >= 0) ::unlink(path.c_str());
    }
    if (fd < 0) return unnamed_file_error("create", errno);
    return UnnamedFile(fd);
}

Result<std::uint64_t> UnnamedFile::free_bytes() const {
    struct statvfs disk {};
    if (::fstatvfs(fd(), &disk) != 0) return unnamed_file_error("measure the disk of", errno);
    return std::uint64_t{disk.f_bavail} * disk.f_frsize;
}

Status UnnamedFile::reserve(std::uint64_t offset, std::uint64_t bytes) const {
    int err = EINTR;
    while (err == EINTR)
        err = ::posix_fallocate(fd(), static_cast<off_t>(offset), static_cast<off_t>(bytes));
    if (err != 0) return unnamed_file_error("grow", err);
    return {};
}

Status UnnamedFile::clear() const {
    if (::ftruncate(fd(), 0) != 0) return unnamed_file_error("empty", errno);
    return {};
}

Status UnnamedFile::write(std::uint64_t offset, std::string_view bytes) const {
    while (!bytes.empty()) {
        const ssize_t done = ::pwrite(fd(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
        if (done < 0 && errno == EINTR) continue;
        if (done <= 0) return unnamed_file_error("write", done < 0 ? errno : EIO);
        bytes.remove_prefix(static_cast<std::size_t>(done));
        offset += static_cast<std::uint64_t>(done);
    }
    return {};
}

Status UnnamedFile::read(std::uint64_t offset, std::span<char> bytes) const {
    while (!bytes.empty()) {
        const ssize_t done = ::pread(fd(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
        if (done < 0 && errno == EINTR) continue;
        if (done <= 0) return unnamed_file_error("read", done < 0 ? errno : EIO);
        bytes = bytes.subspan(static_cast<std::size_t>(done));
        offset += static_cast<std::uint64_t>(done);
    }
    return {};
}

}  // namespace weir::os

#include "os/real_disk.h"

#include "base/reason.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <dirent.h>
#include <fcntl.h>
#include <filesystem>
#include <poll.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <system_error>
#include <unistd.h>
#include <utility>
#include <vector>

namespace weir::os {
namespace {

Error error_of(int err, const std::string& act, const std::string& path) {
    Errc code = Errc::io;
    if (err == ENOENT || err == ENOTDIR) code = Errc::not_found;
    if (err == EEXIST) code = Errc::already_exists;
    if (err == ENOSPC || err == EDQUOT || err == EFBIG) code = Errc::disk_full;
    return with_reason(Reason::bad_file,
                       {code, concat(act, " ", path, ": ", std::generic_category().message(err)), err}, path);
}

// Inside an open file a missing name or a taken one cannot be the reason: whatever is not a full disk is io.
Error file_error(int err, const std::string& act, const std::string& path) {
    Error error = error_of(err, act, path);
    if (error.code != Errc::disk_full) error.code = Errc::io;
    return error;
}

// Repeats a call that fails with -1 for as long as a signal interrupts it.
auto uninterrupted(const auto& call) {
    for (;;)
        if (const auto result = call(); result >= 0 || errno != EINTR) return result;
}

int open_folder(const std::string& dir) {
    return ::open(dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

class RealFile final : public File {
  public:
    RealFile(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
    RealFile(const RealFile&) = delete;
    RealFile& operator=(const RealFile&) = delete;
    ~RealFile() override { ::close(fd_); }

    int descriptor() const override { return fd_; }

    Result<std::size_t> read_at(std::uint64_t offset, std::span<char> out) override {
        std::size_t done = 0;
        while (done < out.size()) {
            ssize_t n = ::pread(fd_, out.data() + done, out.size() - done, static_cast<off_t>(offset + done));
            if (n < 0 && errno == EINTR) continue;
            if (n < 0) return file_error(errno, "read", path_);
            if (n == 0) break;
            done += static_cast<std::size_t>(n);
        }
        return done;
    }

    Result<std::size_t> read_aside(std::uint64_t offset, std::span<char> out) override {
        // Read-ahead would bring pages that nobody asked for, and the next call would take them for somebody else's.
        if (!without_read_ahead_.exchange(true)) (void)::posix_fadvise(fd_, 0, 0, POSIX_FADV_RANDOM);
        const auto page = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
        const std::uint64_t begin = offset / page * page;
        const std::uint64_t end = (offset + out.size() + page - 1) / page * page;
        const std::vector<unsigned char> cached = pages_in_cache(begin, end - begin, page);
        const std::size_t got = TRY(read_at(offset, out));
        for (std::size_t i = 0; i < cached.size();) {
            std::size_t same = i;
            while (same < cached.size() && (cached[same] & 1) == (cached[i] & 1))
                ++same;
            if ((cached[i] & 1) == 0) drop_cache(begin + i * page, (same - i) * page);
            i = same;
        }
        return got;
    }

    Status write_at(std::uint64_t offset, std::span<const std::string_view> pieces) override {
        std::array<iovec, 128> vectors;
        std::size_t next = 0;  // first piece that is not wholly handed over
        std::size_t skip = 0;  // bytes of it that are
        while (true) {
            std::size_t count = 0;
            for (std::size_t i = next; i < pieces.size() && count < vectors.size(); i++) {
                std::string_view piece = i == next ? pieces[i].substr(skip) : pieces[i];
                if (piece.empty()) continue;
                vectors[count++] = {const_cast<char*>(piece.data()), piece.size()};
            }
            if (count == 0) return {};
            ssize_t n = ::pwritev(fd_, vectors.data(), static_cast<int>(count), static_cast<off_t>(offset));
            if (n < 0 && errno == EINTR) continue;
            if (n < 0) return file_error(errno, "write", path_);
            // Nothing written and no error: not a thing that POSIX knows for a regular file; do not spin on it.
            if (n == 0) return file_error(ENOSPC, "write", path_);
            auto left = static_cast<std::size_t>(n);
            offset += left;
            while (next < pieces.size() && pieces[next].size() - skip <= left) {
                left -= pieces[next].size() - skip;
                skip = 0;
                next++;
            }
            skip += left;
        }
    }

    Status sync() override {
        // Not repeated on EINTR: after any failure nobody knows what is on the disk.
        if (::fdatasync(fd_) != 0) return file_error(errno, "fdatasync", path_);
        return {};
    }

    Result<std::uint64_t> size() override {
        struct stat info {};
        if (::fstat(fd_, &info) != 0) return file_error(errno, "stat", path_);
        return static_cast<std::uint64_t>(info.st_size);
    }

    Status truncate(std::uint64_t bytes) override {
        if (uninterrupted([&] { return ::ftruncate(fd_, static_cast<off_t>(bytes)); }) == 0) return {};
        return file_error(errno, "truncate", path_);
    }

    Status allocate(std::uint64_t bytes) override {
        if (bytes == 0) return {};
        int err = 0;
        do {
            err = ::posix_fallocate(fd_, 0, static_cast<off_t>(bytes));
        } while (err == EINTR);
        if (err != 0) return file_error(err, "allocate", path_);
        return {};
    }

    void write_behind(std::uint64_t offset, std::uint64_t bytes) override {
        (void)::sync_file_range(fd_, static_cast<off64_t>(offset), static_cast<off64_t>(bytes), SYNC_FILE_RANGE_WRITE);
    }

    void drop_cache(std::uint64_t offset, std::uint64_t bytes) override {
        (void)::posix_fadvise(fd_, static_cast<off_t>(offset), static_cast<off_t>(bytes), POSIX_FADV_DONTNEED);
    }

    void before_many_syncs() override { (void)::syncfs(fd_); }

  private:
    // A page's bit 0: it is in memory. Empty: the kernel does not say.
    std::vector<unsigned char> pages_in_cache(std::uint64_t begin, std::uint64_t bytes, std::uint64_t page) const {
        std::vector<unsigned char> cached(bytes / page);
        void* mapped = ::mmap(nullptr, bytes, PROT_READ, MAP_SHARED, fd_, static_cast<off_t>(begin));
        if (mapped == MAP_FAILED) return {};
        if (::mincore(mapped, bytes, cached.data()) != 0) cached.clear();
        ::munmap(mapped, bytes);
        return cached;
    }

    const int fd_;
    const std::string path_;
    std::atomic<bool> without_read_ahead_{false};
};

// True: it is new.
Result<bool> make_folder(const std::string& dir) {
    if (::mkdir(dir.c_str(), 0750) == 0) return true;
    const int err = errno;
    struct stat info {};
    // Some file systems answer EROFS or EACCES before EEXIST: what counts is whether a folder is there.
    if (::stat(dir.c_str(), &info) != 0 || !S_ISDIR(info.st_mode)) return error_of(err, "make folder", dir);
    return false;
}

class RealDisk final : public Disk {
    const std::function<void(const Error&)> on_damage_;

  public:
    explicit RealDisk(std::function<void(const Error&)> on_damage) : on_damage_(std::move(on_damage)) {}

    void report_damage(const Error& error) override {
        if (on_damage_) on_damage_(error);
    }

    Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
        int flags = O_CLOEXEC | (mode == OpenMode::read ? O_RDONLY : O_RDWR);
        if (mode == OpenMode::create) flags |= O_CREAT;
        if (mode == OpenMode::create_new) flags |= O_CREAT | O_EXCL;
        const int fd = uninterrupted([&] { return ::open(path.c_str(), flags, 0640); });
        if (fd < 0) return error_of(errno, "open", path);
        return std::unique_ptr<File>(std::make_unique<RealFile>(fd, path));
    }

    Status remove(const std::string& path) override {
        if (::unlink(path.c_str()) != 0) return error_of(errno, "remove", path);
        return {};
    }

    Status rename(const std::string& from, const std::string& to) override {
        if (::rename(from.c_str(), to.c_str()) != 0) {
            return error_of(errno, "rename to " + to + " from", from);
        }
        return {};
    }

    Status link(const std::string& from, const std::string& to) override {
        if (::link(from.c_str(), to.c_str()) == 0) return {};
        if (errno == EPERM || errno == EXDEV || errno == EOPNOTSUPP) return Disk::link(from, to);
        return error_of(errno, "link " + to + " to", from);
    }

    Result<std::vector<std::string>> list(const std::string& dir) override {
        // Not opendir: TSan does not know it, and takes the number of a socket that libuv closed for still in use.
        const int fd = open_folder(dir);
        if (fd < 0) return error_of(errno, "list", dir);
        DIR* stream = ::fdopendir(fd);
        if (stream == nullptr) {
            const int err = errno;
            ::close(fd);
            return error_of(err, "list", dir);
        }
        std::vector<std::string> names;
        errno = 0;
        while (const dirent* entry = ::readdir(stream)) {
            std::string name = entry->d_name;
            if (name != "." && name != "..") names.push_back(std::move(name));
            errno = 0;
        }
        int err = errno;
        ::closedir(stream);
        if (err != 0) return error_of(err, "list", dir);
        std::ranges::sort(names);
        return names;
    }

    Status make_dirs(const std::string& dir) override {
        // Left to right, each new name made durable in the folder that holds it.
        for (std::size_t end = 0; end != std::string::npos;) {
            end = dir.find('/', end + 1);
            const std::string part = dir.substr(0, end);
            if (TRY(make_folder(part))) TRY(sync_dir(parent_of(part)));
        }
        return {};
    }

    Status make_dir(const std::string& dir) override {
        TRY(make_folder(dir));
        return {};
    }

    Status remove_tree(const std::string& dir) override {
        std::error_code error;
        std::filesystem::remove_all(dir, error);
        if (error) return error_of(error.value(), "remove folder", dir);
        return {};
    }

    Status sync_dir(const std::string& dir) override {
        const Descriptor folder(open_folder(dir));
        if (folder.descriptor() < 0) return error_of(errno, "open folder", dir);
        if (::fsync(folder.descriptor()) != 0) return file_error(errno, "fsync folder", dir);
        return {};
    }

    Result<bool> exists(const std::string& path) override {
        struct stat info {};
        if (::stat(path.c_str(), &info) == 0) return true;
        if (errno == ENOENT || errno == ENOTDIR) return false;
        return error_of(errno, "stat", path);
    }

    Result<std::uint64_t> free_bytes(const std::string& dir) override {
        struct statvfs info {};
        if (::statvfs(dir.c_str(), &info) != 0) return error_of(errno, "statvfs", dir);
        const std::uint64_t bytes = static_cast<std::uint64_t>(info.f_bavail) * info.f_frsize;
        constexpr std::uint64_t few_inodes = 4'096;
        if (info.f_files == 0 || info.f_favail >= few_inodes) return bytes;  // 0: the file system has no such limit
        return std::min<std::uint64_t>(bytes, info.f_favail * bytes_per_inode);
    }

    std::uint64_t capacity_bytes(const std::string& dir) override {
        struct statvfs info {};
        if (::statvfs(dir.c_str(), &info) != 0) return 0;
        // Without the blocks that are reserved for root, as df counts.
        return static_cast<std::uint64_t>(info.f_blocks - info.f_bfree + info.f_bavail) * info.f_frsize;
    }

    FileSpace space_of(const std::string& path) override {
        struct stat info {};
        if (::stat(path.c_str(), &info) != 0) return {};
        return {static_cast<std::uint64_t>(info.st_blocks) * 512, info.st_nlink > 1};
    }
};

int try_lock(int fd, int how) {
    return uninterrupted([&] { return ::flock(fd, how | LOCK_NB); }) == 0 ? 0 : errno;
}

// The pid that stands in the lock file; empty: none.
std::string holder_of(int fd) {
    char text[32] = {};
    const ssize_t n = ::pread(fd, text, sizeof text - 1, 0);
    std::string holder(text, n > 0 ? static_cast<std::size_t>(n) : 0);
    while (!holder.empty() && holder.back() == '\n')
        holder.pop_back();
    return holder;
}

bool is_gone(const std::string& holder) {
    const long pid = std::strtol(holder.c_str(), nullptr, 10);
    return pid > 0 && ::kill(static_cast<pid_t>(pid), 0) != 0 && errno == ESRCH;
}

}  // namespace

std::unique_ptr<Disk> make_real_disk(std::function<void(const Error&)> on_damage) {
    return std::make_unique<RealDisk>(std::move(on_damage));
}

Status DirLock::hold(int how, const std::string& dir) const {
    const int fd = fd_.descriptor(), folder_fd = folder_fd_.descriptor();
    const auto try_both = [&] {
        // Not every file system has locks for folders: there LOCK is all.
        if (folder_fd >= 0 && try_lock(folder_fd, how) == EWOULDBLOCK) return EWOULDBLOCK;
        return fd < 0 ? 0 : try_lock(fd, how);
    };
    int err = try_both();
    // A process that was killed while it started another leaves the lock with that one, up to its exec.
    constexpr int looks = 200, between_ms = 10;
    for (int i = 0; i < looks && err == EWOULDBLOCK && is_gone(holder_of(fd)); i++) {
        (void)::poll(nullptr, 0, between_ms);  // nobody tells when a lock is free
        err = try_both();
    }
    if (err == 0) return {};
    if (err != EWOULDBLOCK) return file_error(err, "lock", dir + "/LOCK");
    const std::string holder = holder_of(fd);
    // Who shares it does not write its pid: what stands there is of the last one that took it.
    if (holder.empty() || is_gone(holder))
        return Error{Errc::conflict,
                     dir +
                         " is in use by a process that reads it (weir doctor, weir inspect), or by a server whose LOCK "
                         "file was removed",
                     err};
    return Error{Errc::conflict, dir + " is in use by process " + holder, err};
}

Result<DirLock> DirLock::take(const std::string& dir) {
    const std::string path = dir + "/LOCK";
    const int fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    if (fd < 0) return file_error(errno, "open", path);
    DirLock lock(fd, open_folder(dir));
    TRY(lock.hold(LOCK_EX, dir));
    // The pid is for people: a lock whose text could not be written is a lock all the same.
    std::string text = concat(::getpid(), "\n");
    if (::ftruncate(fd, 0) == 0) (void)!::pwrite(fd, text.data(), text.size(), 0);
    return lock;
}

Result<DirLock> DirLock::share(const std::string& dir) {
    const std::string path = dir + "/LOCK";
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno != ENOENT) return file_error(errno, "open", path);
    DirLock lock(fd, open_folder(dir));
    TRY(lock.hold(LOCK_SH, dir));
    return lock;
}

}  // namespace weir::os

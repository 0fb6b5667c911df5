#include "store/detail/vfs.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

namespace weir::store::detail {

struct SpillVfs::File : sqlite3_file {
    explicit File(SpillVfs& of) : sqlite3_file{&methods}, vfs(of), bytes(of.space_) {}

    static int open(sqlite3_vfs* raw, const char* path, sqlite3_file* file, int flags, int* out_flags) {
        auto& vfs = *static_cast<SpillVfs*>(raw);
        if (path != nullptr) return vfs.base->xOpen(vfs.base, path, file, flags, out_flags);
        new (file) File(vfs);
        if (out_flags != nullptr) *out_flags = flags;
        return SQLITE_OK;
    }
    static int close(sqlite3_file* file) {
        static_cast<File*>(file)->~File();
        return SQLITE_OK;
    }
    static int read(sqlite3_file* raw, void* out, int size, sqlite3_int64 offset) {
        File& file = *static_cast<File*>(raw);
        const auto wanted = static_cast<std::size_t>(size);
        const std::uint64_t from = std::min(static_cast<std::uint64_t>(offset), file.bytes.size());
        const std::size_t there = std::min<std::uint64_t>(wanted, file.bytes.size() - from);
        std::memset(static_cast<char*>(out) + there, 0, wanted - there);
        const int code = file.code_of(file.bytes.read(from, {static_cast<char*>(out), there}));
        return code == SQLITE_OK && there < wanted ? SQLITE_IOERR_SHORT_READ : code;
    }
    static int write(sqlite3_file* raw, const void* in, int size, sqlite3_int64 offset) {
        File& file = *static_cast<File*>(raw);
        return file.code_of(file.bytes.write(static_cast<std::uint64_t>(offset),
                                             {static_cast<const char*>(in), static_cast<std::size_t>(size)}));
    }
    static int truncate(sqlite3_file* file, sqlite3_int64 size) {
        static_cast<File*>(file)->bytes.truncate(static_cast<std::uint64_t>(size));
        return SQLITE_OK;
    }
    static int size_of(sqlite3_file* file, sqlite3_int64* size) {
        *size = static_cast<sqlite3_int64>(static_cast<File*>(file)->bytes.size());
        return SQLITE_OK;
    }
    // Not SQLITE_FULL or SQLITE_IOERR: they end the snapshot, and undo the names that were added in it.
    int code_of(Status status) {
        if (status) return SQLITE_OK;
        vfs.error_ = std::move(status).error();
        return SQLITE_TOOBIG;
    }

    static const sqlite3_io_methods methods;
    SpillVfs& vfs;
    SpillFile bytes;
};

const sqlite3_io_methods SpillVfs::File::methods = [] {
    sqlite3_io_methods all{};
    all.iVersion = 1;
    all.xClose = close;
    all.xRead = read;
    all.xWrite = write;
    all.xTruncate = truncate;
    all.xFileSize = size_of;
    all.xSync = all.xLock = all.xUnlock = [](sqlite3_file*, int) { return SQLITE_OK; };
    all.xCheckReservedLock = [](sqlite3_file*, int* is_locked) { return *is_locked = 0; };
    all.xFileControl = [](sqlite3_file*, int, void*) { return SQLITE_NOTFOUND; };
    all.xSectorSize = all.xDeviceCharacteristics = [](sqlite3_file*) { return 0; };
    return all;
}();

SpillVfs::SpillVfs(const std::string& base_name, SpillSpace& space, std::optional<Error>& error)
    : WrappingVfs(base_name, &File::open), space_(space), error_(error) {
    szOsFile = std::max(szOsFile, static_cast<int>(sizeof(File)));
}

}  // namespace weir::store::detail

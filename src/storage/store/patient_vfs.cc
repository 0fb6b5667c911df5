#include "base/wire.h"
#include "store/detail/vfs.h"

#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>

namespace weir::store::detail {
namespace {

// An open file's methods: those of the base VFS, but for the ones that may find no room.
struct PatientMethods : sqlite3_io_methods {
    const sqlite3_io_methods* real = nullptr;
    PatientVfs* vfs = nullptr;

    static int open(sqlite3_vfs* raw, const char* path, sqlite3_file* file, int flags, int* out_flags) {
        PatientVfs& self = *static_cast<PatientVfs*>(raw);
        const int code = self.base->xOpen(self.base, path, file, flags, out_flags);
        const bool is_log = (flags & SQLITE_OPEN_WAL) != 0;
        if (code != SQLITE_OK || (!is_log && (flags & SQLITE_OPEN_MAIN_DB) == 0)) return code;
        auto methods = std::make_unique<PatientMethods>(PatientMethods{*file->pMethods, file->pMethods, &self});
        methods->xClose = &close;
        methods->xWrite = is_log ? &write_log : &write;
        if (!is_log && methods->iVersion >= 2) methods->xShmMap = &map_shared;  // the log's index, which grows with it
        file->pMethods = methods.release();
        return code;
    }
    static const PatientMethods& methods_of(sqlite3_file* file) {
        return *static_cast<const PatientMethods*>(file->pMethods);
    }
    static int close(sqlite3_file* file) {
        const std::unique_ptr<const PatientMethods> methods(&methods_of(file));
        file->pMethods = methods->real;
        return methods->real->xClose(file);
    }
    static int write(sqlite3_file* file, const void* bytes, int size, sqlite3_int64 offset) {
        const PatientMethods& methods = methods_of(file);
        for (;;) {
            const int code = methods.real->xWrite(file, bytes, size, offset);
            if (code == SQLITE_OK || !is_full(file, code)) return code;
            if (!methods.vfs->wait_for_disk_space()) return SQLITE_FULL;
        }
    }
    // A frame of the log begins with the number of its page and, where it ends a commit, of all pages that the database
    // has by then. https://www.sqlite.org/fileformat2.html#the_write_ahead_log
    static int write_log(sqlite3_file* file, const void* bytes, int size, sqlite3_int64 offset) {
        constexpr int frame_head_bytes = 24;
        constexpr sqlite3_int64 log_head_bytes = 32;
        const int code = write(file, bytes, size, offset);
        if (code != SQLITE_OK || size != frame_head_bytes || offset < log_head_bytes) return code;
        beu32 pages;
        std::memcpy(&pages, static_cast<const char*>(bytes) + sizeof pages, sizeof pages);
        if (pages > 0) methods_of(file).vfs->database_pages = pages;
        return code;
    }
    // SQLite knows full disks. Where a quota is used up, it only reports that a write failed.
    static bool is_full(sqlite3_file* file, int code) {
        if (code == SQLITE_FULL) return true;
        int os_errno = 0;
        const int known = methods_of(file).real->xFileControl(file, SQLITE_FCNTL_LAST_ERRNO, &os_errno);
        return code == SQLITE_IOERR_WRITE && known == SQLITE_OK && os_errno == EDQUOT;
    }
    static int map_shared(sqlite3_file* file, int page, int page_bytes, int extends, void volatile** at) {
        const PatientMethods& methods = methods_of(file);
        for (;;) {
            errno = 0;
            const int code = methods.real->xShmMap(file, page, page_bytes, extends, at);
            const bool is_full = code == SQLITE_IOERR_SHMSIZE && (errno == ENOSPC || errno == EDQUOT);
            if (!is_full || !methods.vfs->wait_for_disk_space()) return code;
        }
    }
};

}  // namespace

PatientVfs::PatientVfs(const std::string& base_name, std::function<bool()> wait)
    : WrappingVfs(base_name, &PatientMethods::open), wait_for_disk_space(std::move(wait)) {}

}  // namespace weir::store::detail

// The checksums of SQLite's pages:
//
//   the database  If its header reserves checksum_reserve_bytes in each page, the page ends with {s1 u32 | s2 u32}:
//                 the checksum of SQLite's log over the bytes before, begun with the page's number. Programs that do
//                 not write these must not write to such a database.
//   its log       Each frame has SQLite's own checksum, which SQLite itself only reads after a crash.
//
// On its way to the database, a page can also lose the old bytes that `secure_delete` leaves: see zero_unused().
//
// https://www.sqlite.org/fileformat2.html#checksum_algorithm
#include "base/wire.h"
#include "store/detail/vfs.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <limits>
#include <new>

namespace weir::store::detail {
namespace {

constexpr sqlite3_int64 reserve_at = 20;  // in the database's header
constexpr sqlite3_int64 wal_head_bytes = 32, wal_frame_head_bytes = 24;
constexpr sqlite3_int64 no_offset = std::numeric_limits<sqlite3_int64>::max();

struct PageSum {
    std::uint32_t s1 = 0, s2 = 0;

    void add(const char* bytes, std::size_t size) {
        for (std::size_t at = 0; at < size; at += 2 * sizeof(le32)) {
            std::array<le32, 2> words;
            std::memcpy(words.data(), bytes + at, sizeof words);
            s1 += words[0] + s2;
            s2 += words[1] + s1;
        }
    }
    bool operator==(const PageSum&) const = default;
};
using StoredPageSum = std::array<char, 8>;

// Big-endian, as in the log.
PageSum load_page_sum(const char* at) {
    std::array<beu32, 2> words;
    std::memcpy(words.data(), at, sizeof words);
    return {words[0], words[1]};
}

PageSum sum_of_page(const char* page, int size, sqlite3_int64 offset) {
    PageSum sum{static_cast<std::uint32_t>(offset / size + 1), 0};
    sum.add(page, static_cast<std::size_t>(size) - sizeof(StoredPageSum));
    return sum;
}

bool is_page_size(int size) {
    return size >= 512 && std::has_single_bit(static_cast<unsigned>(size));
}

// https://www.sqlite.org/fileformat2.html#pointer_map_or_ptrmap_pages
bool is_pointer_map(sqlite3_int64 number, int page_bytes) {
    if (number < 2) return false;
    const sqlite3_int64 lock_page = (1 << 30) / page_bytes + 1, apart = (page_bytes - checksum_reserve_bytes) / 5 + 1;
    const sqlite3_int64 map = (number - 2) / apart * apart + 2;
    return number == (map == lock_page ? map + 1 : map);
}

// When SQLite balances a B-tree, copies of the moved rows stay in the gap and in the free blocks of its pages.
//
// Such a page begins with 2, 5, 10 or 13. Pointer maps are known by their numbers. Overflow and free-list pages begin
// with zeros or a page number, whose first byte is 0 or 1 up to zeroed_pages_max. So no other page is ever changed.
// https://www.sqlite.org/fileformat2.html#b_tree_pages
void zero_unused(char* page, int size, sqlite3_int64 offset) {
    const int head = offset == 0 ? 100 : 0, end = size - checksum_reserve_bytes;
    const bool is_interior = page[head] == 2 || page[head] == 5, is_leaf = page[head] == 10 || page[head] == 13;
    if (!(is_interior || is_leaf) || is_pointer_map(offset / size + 1, size)) return;
    const auto number_at = [page](int at) {
        return static_cast<std::uint8_t>(page[at]) << 8 | static_cast<std::uint8_t>(page[at + 1]);
    };
    const int gap = head + (is_leaf ? 8 : 12) + 2 * number_at(head + 3);
    int done = number_at(head + 5);  // where the cells begin
    if (gap > done || done > end) return;
    std::fill(page + gap, page + done, '\0');
    // A free block is: next u16 | size u16 | unused.
    for (int block = number_at(head + 1); block >= done && block + 4 <= end; block = number_at(block)) {
        done = block + number_at(block + 2);
        if (done < block + 4 || done > end) return;
        std::fill(page + block + 4, page + done, '\0');
    }
}

struct CheckedVfs : WrappingVfs {
    explicit CheckedVfs(const std::string& base_name) : WrappingVfs(base_name, &open) {
        szOsFile += static_cast<int>(sizeof(File));
    }

    // What SQLite holds for an open file; the file of `base` follows it.
    struct File : sqlite3_file {
        bool is_log = false, has_checksums = false, zeroes_unused = false;
        // Of the log: frames from here on belong to the open transaction, and may get their checksums at its commit.
        sqlite3_int64 uncommitted_at = no_offset;
        sqlite3_int64 commit_page_at = no_offset;
        std::int64_t committed_pages = INT64_MAX;  // of the database
        std::string page;                          // on its way to the database

        sqlite3_file* real() { return reinterpret_cast<sqlite3_file*>(this + 1); }
        int read(void* bytes, int size, sqlite3_int64 offset) {
            return real()->pMethods->xRead(real(), bytes, size, offset);
        }
    };

    template <auto method, class... Arguments>
    static auto pass(sqlite3_file* file, Arguments... arguments) {
        sqlite3_file* real = static_cast<File*>(file)->real();
        return (real->pMethods->*method)(real, arguments...);
    }

    static int open(sqlite3_vfs* vfs, const char* path, sqlite3_file* raw, int flags, int* out_flags) {
        sqlite3_vfs* base = static_cast<CheckedVfs*>(vfs)->base;
        if ((flags & (SQLITE_OPEN_WAL | SQLITE_OPEN_MAIN_DB)) == 0)
            return base->xOpen(base, path, raw, flags, out_flags);
        File* file = new (raw) File();
        file->is_log = (flags & SQLITE_OPEN_WAL) != 0;
        file->real()->pMethods = nullptr;
        const int code = base->xOpen(base, path, file->real(), flags, out_flags);
        const sqlite3_io_methods* real = file->real()->pMethods;
        if (real != nullptr) file->pMethods = real->iVersion >= 2 && real->xShmMap != nullptr ? &shared : &unshared;
        return code;
    }

    static int close(sqlite3_file* file) {
        const int code = pass<&sqlite3_io_methods::xClose>(file);
        static_cast<File*>(file)->~File();
        return code;
    }

    static int read(sqlite3_file* raw, void* bytes, int size, sqlite3_int64 offset) {
        File& file = *static_cast<File*>(raw);
        if (!is_page_size(size)) return file.read(bytes, size, offset);
        // Each time, because another connection may add the checksums.
        if (char reserve = 0; !file.is_log && !file.has_checksums && file.read(&reserve, 1, reserve_at) == SQLITE_OK)
            file.has_checksums = reserve != 0;
        const int code = file.read(bytes, size, offset);
        const char* page = static_cast<const char*>(bytes);
        if (file.is_log) return code == SQLITE_OK ? check_frame(file, page, size, offset) : code;
        if (offset / size >= file.committed_pages) return code;
        // SQLite would take zeros for what a cut file lacks. Only the first page of a new database is not there.
        if (code == SQLITE_IOERR_SHORT_READ && offset > 0 && file.has_checksums) return SQLITE_CORRUPT;
        if (code != SQLITE_OK || !file.has_checksums) return code;
        if (offset == 0 && std::memcmp(page, "SQLite", 6) != 0) return code;  // SQLite refuses it as no database
        const PageSum stored = load_page_sum(page + size - sizeof(StoredPageSum));
        return stored == sum_of_page(page, size, offset) ? SQLITE_OK : SQLITE_CORRUPT;
    }

    // A frame's checksum continues that of the frame before, or of the log's header. Both end with theirs.
    static int check_frame(File& file, const char* page, int size, sqlite3_int64 offset) {
        const sqlite3_int64 head_at = offset - wal_frame_head_bytes;
        if (offset >= file.uncommitted_at || head_at < wal_head_bytes) return SQLITE_OK;
        StoredPageSum before{};
        std::array<char, wal_frame_head_bytes> head{};
        const sqlite3_int64 before_ends_at = head_at == wal_head_bytes ? head_at : head_at - size;
        int code = file.read(before.data(), sizeof before, before_ends_at - std::ssize(before));
        if (code == SQLITE_OK) code = file.read(head.data(), sizeof head, head_at);
        if (code != SQLITE_OK) return code;
        PageSum sum = load_page_sum(before.data());
        sum.add(head.data(), 2 * sizeof(beu32));
        sum.add(page, static_cast<std::size_t>(size));
        return sum == load_page_sum(head.data() + head.size() - sizeof before) ? SQLITE_OK : SQLITE_CORRUPT;
    }

    static int write(sqlite3_file* raw, const void* bytes, int size, sqlite3_int64 offset) {
        File& file = *static_cast<File*>(raw);
        const char* from = static_cast<const char*>(bytes);
        if (file.is_log && size == wal_frame_head_bytes) {
            beu32 pages_after_commit;
            std::memcpy(&pages_after_commit, from + sizeof(beu32), sizeof pages_after_commit);
            file.commit_page_at = pages_after_commit > 0 ? offset + size : no_offset;
            if (pages_after_commit > 0) file.uncommitted_at = no_offset;
        } else if (file.is_log && is_page_size(size) && offset != file.commit_page_at) {
            file.uncommitted_at = std::min(file.uncommitted_at, offset);
        } else if (!file.is_log && file.has_checksums && is_page_size(size)) {
            file.page.assign(from, static_cast<std::size_t>(size) - sizeof(StoredPageSum));
            if (file.zeroes_unused) zero_unused(file.page.data(), size, offset);
            const PageSum sum = sum_of_page(file.page.data(), size, offset);
            file.page.append(bytes_of(beu32(sum.s1))).append(bytes_of(beu32(sum.s2)));
            bytes = file.page.data();
        }
        return pass<&sqlite3_io_methods::xWrite>(raw, bytes, size, offset);
    }

    static int control(sqlite3_file* file, int operation, void* argument) {
        if (operation == control_write_checksums)
            static_cast<File*>(file)->has_checksums = true;
        else if (operation == control_committed_pages)
            static_cast<File*>(file)->committed_pages = *static_cast<const std::int64_t*>(argument);
        else if (operation == control_zero_unused)
            static_cast<File*>(file)->zeroes_unused = *static_cast<const bool*>(argument);
        else
            return pass<&sqlite3_io_methods::xFileControl>(file, operation, argument);
        return SQLITE_OK;
    }

    // Without version 3, because mapped pages would not be checked.
    static constexpr sqlite3_io_methods methods(int version) {
        using Io = sqlite3_io_methods;
        return {version,
                &close,
                &read,
                &write,
                &pass<&Io::xTruncate, sqlite3_int64>,
                &pass<&Io::xSync, int>,
                &pass<&Io::xFileSize, sqlite3_int64*>,
                &pass<&Io::xLock, int>,
                &pass<&Io::xUnlock, int>,
                &pass<&Io::xCheckReservedLock, int*>,
                &control,
                &pass<&Io::xSectorSize>,
                &pass<&Io::xDeviceCharacteristics>,
                &pass<&Io::xShmMap, int, int, int, void volatile**>,
                &pass<&Io::xShmLock, int, int, int>,
                &pass<&Io::xShmBarrier>,
                &pass<&Io::xShmUnmap, int>,
                nullptr,
                nullptr};
    }
    static const sqlite3_io_methods unshared, shared;
};

const sqlite3_io_methods CheckedVfs::unshared = methods(1);
const sqlite3_io_methods CheckedVfs::shared = methods(2);

}  // namespace

std::shared_ptr<const WrappingVfs> checked_vfs(const std::string& base) {
    static const auto of_system = std::make_shared<CheckedVfs>("");  // readers come and go too often for one each
    return base.empty() ? of_system : std::make_shared<CheckedVfs>(base);
}

}  // namespace weir::store::detail

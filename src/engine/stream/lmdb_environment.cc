#include "stream/detail/lmdb_environment.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <system_error>
#include <vector>

namespace weir::stream::detail {

namespace {

constexpr unsigned readers_max = 16;
constexpr std::size_t mapped_bytes_max = 8 << 20;  // of a file, that count as this process's memory
constexpr std::uint64_t full_bytes_max = 1 << 20;  // less is free of a disk that took a part of a write

}  // namespace

Error lmdb_error(int code, std::string_view doing) {
    Error error = make_error(Errc::io, "state store: ", doing, ": ", mdb_strerror(code));
    if (code == MDB_MAP_FULL || code == ENOSPC || code == EDQUOT || code == EFBIG) error.code = Errc::disk_full;
    if (code == MDB_CORRUPTED || code == MDB_PAGE_NOTFOUND || code == MDB_INVALID || code == MDB_VERSION_MISMATCH)
        error.code = Errc::corrupt;
    if (code > 0) error.os_errno = code;  // LMDB's own codes are negative
    return error;
}

Result<LmdbEnvironmentPtr> LmdbEnvironment::open(const std::string& path, std::uint64_t map_bytes, unsigned flags) {
    const auto made = std::make_shared<LmdbEnvironment>();
    TRY(lmdb_status(mdb_env_create(&made->env_), "create"));
    (void)mdb_env_set_maxreaders(made->env_, readers_max);
    TRY(lmdb_status(mdb_env_set_mapsize(made->env_, map_bytes), "set the map's size"));
    TRY(lmdb_status(mdb_env_open(made->env_, path.c_str(), flags, 0600), "open " + path));
    TRY(made->open_table((flags & MDB_NOSUBDIR) != 0 ? path : path + "/data.mdb"));
    return LmdbEnvironmentPtr(made);
}

LmdbEnvironment::~LmdbEnvironment() {
    if (env_ != nullptr) mdb_env_close(env_);
    closed_->advance(1);
}

// `path`: the file that was mapped.
Status LmdbEnvironment::open_table(const std::string& path) {
    MDB_stat stat{};
    TRY(lmdb_status(mdb_env_stat(env_, &stat), "look"));
    page_bytes_ = stat.ms_psize;
    mapped_.emplace(path, mapped_bytes_max);
    MDB_txn* txn = nullptr;
    TRY(lmdb_status(mdb_txn_begin(env_, nullptr, 0, &txn), "begin"));
    if (const int code = mdb_dbi_open(txn, nullptr, 0, &table_); code != MDB_SUCCESS) {
        mdb_txn_abort(txn);
        return lmdb_error(code, "open the table");
    }
    return lmdb_status(mdb_txn_commit(txn), "open the table");  // it changes nothing, so nothing is written
}

Result<MDB_envinfo> LmdbEnvironment::look() const {
    MDB_envinfo found{};
    TRY(lmdb_status(mdb_env_info(env_, &found), "look"));
    return found;
}

Result<std::optional<LmdbTransaction>> LmdbTransaction::to_read(LmdbEnvironmentPtr environment) {
    MDB_txn* txn = nullptr;
    const int code = mdb_txn_begin(environment->env(), nullptr, MDB_RDONLY, &txn);
    if (code == MDB_PANIC) return std::optional<LmdbTransaction>();
    TRY(lmdb_status(code, "begin reading"));
    return std::optional(LmdbTransaction(std::move(environment), txn));
}

Result<LmdbTransaction> LmdbTransaction::to_write(LmdbEnvironmentPtr environment) {
    MDB_txn* txn = nullptr;
    TRY(lmdb_status(mdb_txn_begin(environment->env(), nullptr, 0, &txn), "begin"));
    return LmdbTransaction(std::move(environment), txn);
}

Status LmdbTransaction::commit(const std::string& dir) {
    int code = mdb_txn_commit(txn_.release());
    if (code == MDB_SUCCESS) return {};
    std::error_code failed;
    const auto space = std::filesystem::space(dir, failed);
    if (code == EIO && !failed && space.available < full_bytes_max) code = ENOSPC;
    return lmdb_error(code, "commit");
}

// LMDB lists free pages in its table 0. A value there is a count, and then so many page numbers.
Status LmdbTransaction::release_free_pages() const {
    MDB_cursor* cursor = nullptr;
    TRY(lmdb_status(mdb_cursor_open(txn(), 0, &cursor), "open a cursor"));
    std::vector<std::size_t> pages;
    for (MDB_val key{}, value{}; mdb_cursor_get(cursor, &key, &value, MDB_NEXT) == MDB_SUCCESS;) {
        const std::size_t known = pages.size();
        std::size_t count = 0;
        if (value.mv_size >= sizeof count) std::memcpy(&count, value.mv_data, sizeof count);
        if (count == 0 || count >= value.mv_size / sizeof count) continue;
        pages.resize(known + count);
        std::memcpy(&pages[known], static_cast<const char*>(value.mv_data) + sizeof count, count * sizeof count);
    }
    mdb_cursor_close(cursor);
    std::ranges::sort(pages);
    int file = -1;
    TRY(lmdb_status(mdb_env_get_fd(environment_->env(), &file), "look"));
    const std::uint64_t page_bytes = environment_->page_bytes();
    for (std::size_t first = 0, end = 1; first < pages.size(); first = end++) {
        while (end < pages.size() && pages[end] == pages[end - 1] + 1)
            ++end;
        if (::fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(pages[first] * page_bytes),
                        static_cast<off_t>((end - first) * page_bytes)) != 0)
            break;  // the pages stay, and LMDB uses them again
    }
    return {};
}

}  // namespace weir::stream::detail

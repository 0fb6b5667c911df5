#include "stream/detail/lmdb_environment.h"

#include <cerrno>
#include <filesystem>
#include <system_error>

namespace weir::stream::detail {

namespace {

constexpr unsigned readers_max = 16;
constexpr std::size_t mapped_bytes_max = 8 << 20;  // of a file, that count as this process's memory
constexpr std::uint64_t full_bytes_max = 1 << 20;  // less is free of a disk that took a part of a write

}  // namespace

Error lmdb_error(int code, const char* doing) {
    Error error;
    error.detail = std::string("state store: ") + doing + ": " + mdb_strerror(code);
    switch (code) {
        case MDB_MAP_FULL:
        case ENOSPC:
        case EDQUOT:
        case EFBIG:
            error.code = Errc::disk_full;
            break;
        case MDB_CORRUPTED:
        case MDB_PAGE_NOTFOUND:
        case MDB_INVALID:
        case MDB_VERSION_MISMATCH:
            error.code = Errc::corrupt;
            break;
        default:
            error.code = Errc::io;
            break;
    }
    if (code > 0) error.os_errno = code;  // LMDB's own codes are negative
    return error;
}

Result<LmdbEnvironmentPtr> LmdbEnvironment::open(const std::string& path, std::uint64_t map_bytes, unsigned flags) {
    const auto made = std::make_shared<LmdbEnvironment>();
    if (const int code = mdb_env_create(&made->env_); code != MDB_SUCCESS) return lmdb_error(code, "create");
    (void)mdb_env_set_maxreaders(made->env_, readers_max);
    if (const int code = mdb_env_set_mapsize(made->env_, map_bytes); code != MDB_SUCCESS)
        return lmdb_error(code, "set the map's size");
    const int code = mdb_env_open(made->env_, path.c_str(), flags, 0600);
    if (code != MDB_SUCCESS) return lmdb_error(code, ("open " + path).c_str());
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
    if (const int code = mdb_env_stat(env_, &stat); code != MDB_SUCCESS) return lmdb_error(code, "look");
    page_bytes_ = stat.ms_psize;
    mapped_.emplace(path, mapped_bytes_max);
    MDB_txn* txn = nullptr;
    if (const int code = mdb_txn_begin(env_, nullptr, 0, &txn); code != MDB_SUCCESS) return lmdb_error(code, "begin");
    if (const int code = mdb_dbi_open(txn, nullptr, 0, &table_); code != MDB_SUCCESS) {
        mdb_txn_abort(txn);
        return lmdb_error(code, "open the table");
    }
    const int code = mdb_txn_commit(txn);  // it changes nothing, so nothing is written
    return code == MDB_SUCCESS ? Status() : Status(lmdb_error(code, "open the table"));
}

Result<MDB_envinfo> LmdbEnvironment::look() const {
    MDB_envinfo found{};
    if (const int code = mdb_env_info(env_, &found); code != MDB_SUCCESS) return lmdb_error(code, "look");
    return found;
}

Result<std::optional<LmdbReading>> LmdbReading::begin(LmdbEnvironmentPtr environment) {
    LmdbReading reading(std::move(environment));
    const int code = mdb_txn_begin(reading.environment_->env(), nullptr, MDB_RDONLY, &reading.txn_);
    if (code == MDB_PANIC) return std::optional<LmdbReading>();
    if (code != MDB_SUCCESS) return lmdb_error(code, "begin reading");
    return std::optional<LmdbReading>(std::move(reading));
}

Result<LmdbWriting> LmdbWriting::begin(LmdbEnvironmentPtr environment) {
    MDB_txn* txn = nullptr;
    const int code = mdb_txn_begin(environment->env(), nullptr, 0, &txn);
    if (code != MDB_SUCCESS) return lmdb_error(code, "begin");
    return LmdbWriting(std::move(environment), txn);
}

Status LmdbWriting::commit(const std::string& dir) {
    int code = mdb_txn_commit(txn_.release());
    if (code == MDB_SUCCESS) return {};
    std::error_code failed;
    const auto space = std::filesystem::space(dir, failed);
    if (code == EIO && !failed && space.available < full_bytes_max) code = ENOSPC;
    return lmdb_error(code, "commit");
}

}  // namespace weir::stream::detail

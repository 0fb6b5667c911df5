// An open LMDB environment with its one table, and transactions in it. http://www.lmdb.tech/doc/
//
// Any thread reads, one at a time writes. Whoever lets go of an environment last closes it: a process must not have the
// same one open twice.
#pragma once

#include "base/result.h"
#include "os/mapped_file.h"
#include "os/progress.h"

#include <lmdb.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace weir::stream::detail {

// What a code of LMDB's means to a caller. A full map is disk_full without an errno.
Error lmdb_error(int code, std::string_view doing);
inline Status lmdb_status(int code, std::string_view doing) {
    return code == MDB_SUCCESS ? Status() : lmdb_error(code, doing);
}

class LmdbEnvironment {
  public:
    // `path`: a folder, or with MDB_NOSUBDIR a file. `map_bytes`: of addresses, not of memory. Errors: corrupt, io,
    // disk_full.
    static Result<std::shared_ptr<const LmdbEnvironment>> open(const std::string& path, std::uint64_t map_bytes,
                                                               unsigned flags);
    LmdbEnvironment() = default;  // one that could not be opened
    LmdbEnvironment(const LmdbEnvironment&) = delete;
    LmdbEnvironment& operator=(const LmdbEnvironment&) = delete;
    ~LmdbEnvironment();

    MDB_env* env() const { return env_; }
    MDB_dbi table() const { return table_; }
    std::uint64_t page_bytes() const { return page_bytes_; }
    Result<MDB_envinfo> look() const;
    // So many bytes of the map came into memory, at most.
    void was_read(std::size_t bytes) const { mapped_->was_read(bytes); }
    // Reaches 1 once this is closed.
    std::shared_ptr<os::Progress> closed() const { return closed_; }

  private:
    Status open_table(const std::string& path);

    MDB_env* env_ = nullptr;
    MDB_dbi table_ = 0;
    std::uint64_t page_bytes_ = 0;
    mutable std::optional<os::MappedFile> mapped_;
    const std::shared_ptr<os::Progress> closed_ = std::make_shared<os::Progress>();
};
using LmdbEnvironmentPtr = std::shared_ptr<const LmdbEnvironment>;

// Aborts what was not committed.
class LmdbTransaction {
  public:
    // For one call; LMDB reuses its slot in the reader table. nullopt: a write that failed has closed the environment
    // for good, and it must be opened anew.
    static Result<std::optional<LmdbTransaction>> to_read(LmdbEnvironmentPtr environment);
    static Result<LmdbTransaction> to_write(LmdbEnvironmentPtr environment);
    MDB_txn* txn() const { return txn_.get(); }
    const LmdbEnvironment& environment() const { return *environment_; }
    // `dir`: where the file is. A write that the disk had room for a part of is EIO to LMDB.
    Status commit(const std::string& dir);
    // Gives the blocks of all free pages back to the file system, if that can make holes in a file. For a transaction
    // that reads, while nothing writes, and no other transaction has an older snapshot.
    Status release_free_pages() const;

  private:
    using Txn = std::unique_ptr<MDB_txn, decltype(&mdb_txn_abort)>;
    LmdbTransaction(LmdbEnvironmentPtr environment, MDB_txn* txn)
        : environment_(std::move(environment)), txn_(txn, &mdb_txn_abort) {}
    LmdbEnvironmentPtr environment_;
    Txn txn_;
};

}  // namespace weir::stream::detail

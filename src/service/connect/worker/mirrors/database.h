// The interface between mirrors and the database that they follow. Each kind of database implements it in its own
// folder. That folder also has the loop that reads the database's log and passes each adapters::LogMessage to a
// DatabaseSource.
//
// Calls block. Errors: unsupported (somebody has to act); overloaded (one statement has failed, and can be tried
// again); any other ends the run. Owner: the process's main thread.
#pragma once

#include "adapters/database_rows.h"
#include "connect/worker/mirrors/change_store.h"

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace weir::connect {

// For each column of the database's table, its place in a row that has arrived. -1: the row is older than the column.
using Cells = std::vector<int>;

// What a mirror knows when it has been given a table's new description.
struct MirrorInspection {
    bool has_new_columns = false;
    bool is_first_of_run = false;
    // The mirror has the rows of the partitions that it knew before, or is copying them.
    bool has_old_partitions = false;
};
struct SilentChanges {
    bool needs_copy = false;                          // the whole table must be copied again
    std::vector<std::string> filled_partitions = {};  // otherwise, only these new partitions must be copied
    bool rewrites_values = false;                     // with needs_copy: a migration may have changed every row
};

class Database {
  public:
    using Table = adapters::DatabaseTable;  // always one that describe() has returned
    using Columns = std::vector<adapters::DatabaseColumn>;
    virtual ~Database() = default;

    virtual const std::string& identity() const = 0;  // as DatabaseTable::database
    // Returns the tables that match a pattern or have one of the ids, and maybe others.
    virtual Result<std::vector<adapters::ListedTable>> list(const std::vector<adapters::TablePattern>& patterns,
                                                            const std::vector<std::uint32_t>& ids) = 0;
    virtual Result<std::shared_ptr<const Table>> describe(const adapters::ListedTable& listed) = 0;

    // Returns an LSN that the log's reader will reach soon, and that comes after every commit that a read has seen.
    virtual Result<std::uint64_t> mark_log_end() = 0;
    virtual Status prepare_copy() = 0;  // a copy calls this before mark_log_end()
    // Returns the open transactions that have written the table, as numbers with commas; empty: there are none.
    virtual Result<std::string> writers_of(const Table& table) = 0;
    virtual Result<bool> have_ended(const std::string& writers) = 0;  // true: reads now see their changes
    virtual Result<adapters::TablePiece> read_piece(const Table& table, const adapters::PieceRequest& request) = 0;
    // Returns the line of the row with `key`, or "", as of a time after `transaction`.
    virtual Result<std::string> read_row(const Table& table, const std::vector<std::size_t>& columns,
                                         const std::vector<std::string>& key, std::uint32_t transaction) = 0;

    // Makes the database log all changes of a table whose ListedTable::published is empty. Returns the new value of
    // that field.
    virtual Result<std::string> publish(const FollowedTable& table, const adapters::ListedTable& listed) = 0;
    // Returns a text that changes when the log may have missed a mirror's changes. `entry`: ListedTable::published.
    virtual std::string published_for_mirror(const std::string& entry) const = 0;

    // These two functions detect changes for which the log has no message, and record what they have seen in
    // `table.state`. has_unsent_values() is called before the mirror is altered. It says whether new columns may have
    // values that were never sent.
    virtual Result<bool> has_unsent_values(FollowedTable& table, const Table& now, bool is_published) = 0;
    virtual Result<SilentChanges> notice_silent_changes(FollowedTable& table, const MirrorInspection& inspection) = 0;

    // `logged`: the columns of the table's last relation message.
    virtual bool has_columns(const Table& table, const Columns& logged) const = 0;
    virtual Cells find_cells(const FollowedTable& table, const Columns& logged) const = 0;  // empty: they do not fit
    virtual Result<adapters::MirrorForm> form_of(const adapters::DatabaseColumn& logged) = 0;
};

}  // namespace weir::connect

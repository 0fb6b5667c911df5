// Reads a table of PostgreSQL: its rows as of a snapshot, and its changes by logical replication. It has one connection
// for SQL and one for replication. The slot and the publication have the same name.
//
// Calls block. Errors: unsupported (somebody has to act); with any other, try again later. Owner: one thread.
#pragma once

#include "base/result.h"
#include "connection/connection.h"
#include "target/postgres_rows.h"

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace weir::target {

class PostgresClient;

struct PostgresTable {
    std::uint32_t id = 0;
    std::string name;                     // for SQL
    std::vector<PostgresColumn> columns;  // without a key, its REPLICA IDENTITY is FULL
    std::vector<std::string> generated;   // the columns that PostgreSQL does not replicate
    bool is_partitioned = false;
    std::string partitions;  // changes when one is added, removed, truncated or rewritten
};

struct PostgresSlot {
    bool exists = false, is_valid = false;
    std::uint64_t confirmed = 0;
    std::int64_t bytes = 0;        // of WAL that it holds
    std::int64_t bytes_limit = 0;  // max_wal_size, or half of max_slot_wal_keep_size if that is less
    std::uint32_t table = 0;       // that the publication has
};

class PostgresReader {
  public:
    // `run` rises with each process that reads this slot.
    static Result<std::unique_ptr<PostgresReader>> open(const connection::Connection& connection, std::string slot,
                                                        std::uint64_t run);
    ~PostgresReader();

    // `target`: "table" or "schema.table". Errors: unsupported (it cannot be published safely), not_found.
    Result<PostgresTable> describe(const std::string& target);
    Result<std::string> type_name(std::uint32_t type_id);
    Result<PostgresSlot> slot();
    Status end_earlier_runs();  // closes their connections
    Status drop_slot();         // and the publication, if they exist

    // The calls below need this one first. Errors: also forbidden (wal_level, or the user's rights).
    struct Server {
        std::string system;  // its identifier
        std::uint64_t wal_end = 0;
    };
    Result<Server> connect_replication();
    Status publish(const PostgresTable& table);
    // Creates the slot, or with `keeps_slot` uses another for a moment. Until end_snapshot(), SQL sees the commits
    // before the returned LSN and no others.
    Result<std::uint64_t> take_snapshot(const PostgresTable& table, bool keeps_slot);
    Result<std::int64_t> begin_copy(const PostgresTable& table);  // returns PostgreSQL's time, in ms
    Result<bool> next_row(PostgresRow& row);  // valid until the next call. False: the copy has ended
    Status end_snapshot();

    Status begin_changes(std::uint64_t lsn);                         // of the commits from there on
    Result<bool> next_message(int timeout_ms, WalMessage& message);  // valid as a row is. False: none came in time
    Status confirm(std::uint64_t lsn, bool wants_reply);
    void end_changes();

  private:
    PostgresReader(connection::Connection connection, std::string slot, std::uint64_t run);
    Result<std::unique_ptr<PostgresClient>> connect(bool replicates) const;

    const connection::Connection connection_;
    const std::string slot_, application_;
    std::unique_ptr<PostgresClient> sql_, replication_;
    std::map<std::uint32_t, std::string> type_names_;
    std::string scratch_;
};

// For test_connection(). A connection works if sinks or sources can use it; the text says which cannot, and why.
Result<std::string> test_postgres_uses(const connection::Connection& connection);

}  // namespace weir::target

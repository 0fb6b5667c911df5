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
    std::vector<std::string> generated;   // the names of the other columns, which a source leaves out
    std::uint32_t file = 0;               // changes when the table is truncated or rewritten
    bool is_partitioned = false;
    std::string partition_files;  // changes when a partition is added, removed, truncated or rewritten
    // These two have the newest first. Each text begins with an OID, and changes when rows change without a message.
    std::vector<std::string> partitions, enum_labels;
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
    // Whether all rows of a new partition were written after it was attached, and have therefore been published.
    Result<bool> was_attached_empty(const PostgresTable& table, const std::string& partition);
    Result<std::string> type_name(std::uint32_t type_id);
    Result<PostgresSlot> slot();
    Status end_earlier_runs();  // closes their connections
    Status drop_slot();         // and the publication, if they exist
    // Drops the publication if it makes the table's UPDATEs fail, and returns what the table lacks; otherwise "".
    Result<std::string> make_publication_harmless();

    // The calls below need this one first. Errors: also forbidden (wal_level, or the user's rights).
    struct Server {
        std::string system;  // its identifier
        std::uint32_t timeline = 0;
        std::uint64_t wal_end = 0;
    };
    Result<Server> connect_replication();
    // Returns the LSN at which the server left an earlier timeline, or 0 if it does not descend from that one.
    Result<std::uint64_t> end_of_timeline(const Server& server, std::uint32_t timeline);
    Status publish(const PostgresTable& table);
    struct Snapshot {
        std::uint64_t lsn = 0;
        std::int64_t time_ms = 0;  // by PostgreSQL's clock, and earlier than each commit that it does not see
    };
    // Creates the slot, or with `keeps_slot` uses another for a moment. Until end_snapshot(), SQL sees the commits
    // before the snapshot's LSN and no others.
    Result<Snapshot> take_snapshot(const PostgresTable& table, bool keeps_slot);
    Status begin_copy(const PostgresTable& table);
    Result<bool> next_row(PostgresRow& row);  // valid until the next call. False: the copy has ended
    Status end_snapshot();

    Status begin_changes(std::uint64_t lsn);                         // of the commits from there on
    Result<bool> next_message(int timeout_ms, WalMessage& message);  // valid as a row is. False: none came in time
    Status confirm(std::uint64_t lsn, bool wants_reply);
    void end_changes();

  private:
    PostgresReader(connection::Connection connection, std::string slot, std::uint64_t run);
    Result<std::unique_ptr<PostgresClient>> connect(bool replicates) const;
    Result<int> server_version();
    Result<PostgresTable> describe_in_snapshot(const std::string& target);
    Result<std::string> harm_of_publishing(const std::string& table_id);

    const connection::Connection connection_;
    const std::string slot_, application_;
    std::unique_ptr<PostgresClient> sql_, replication_;
    std::map<std::uint32_t, std::string> type_names_;
    std::string scratch_;
    bool has_snapshot_ = false;  // from take_snapshot() to end_snapshot()
};

// For test_connection(). A connection works if sinks or sources can use it; the text says which cannot, and why.
Result<std::string> test_postgres_uses(const connection::Connection& connection);

}  // namespace weir::target

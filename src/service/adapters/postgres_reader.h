// Reads tables of PostgreSQL: their definitions, their rows, and their changes by logical replication. It has one
// connection for SQL and one for replication. A source's own publication has the name of its slot.
//
// Calls block. Errors: unsupported (somebody has to act); overloaded (one statement has failed, such as for a lock, and
// the connection still works); with any other, connect again. Owner: one thread.
#pragma once

#include "adapters/postgres_rows.h"
#include "base/result.h"
#include "connection/connection.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

class PostgresClient;

struct PostgresPublication {
    bool exists = false, has_all_operations = false;
    std::string version;  // changes with its options
};

// A table without a key has REPLICA IDENTITY FULL. After connect_replication(), `database` holds the system identifier
// and the database's OID.
struct PostgresTable : DatabaseTable {
    bool may_read = false;              // all of its rows
    bool may_publish = false;           // the user owns it
    std::int32_t dropped_columns = 0;   // how many it has ever lost
    std::vector<std::string> children;  // that inherit from it
    std::uint32_t file = 0;             // changes when the table is truncated or rewritten
    // These two have the newest first. Each text begins with an OID, and changes when rows change without a message.
    std::vector<std::string> partitions, enum_labels;  // the labels end with the attributes of composite types
    bool has_column_list = false;                      // in its publication. `columns` has only those
    std::vector<std::string> compared_as_text;         // the columns that are citext or enums
    std::vector<std::size_t> citext_columns;           // indexes of `columns`
};

struct PostgresSlot {
    bool exists = false, is_valid = false;
    std::uint64_t confirmed = 0;
    std::int64_t bytes = 0;        // of WAL that it holds
    std::int64_t bytes_limit = 0;  // max_wal_size, or half of max_slot_wal_keep_size if that is less
};

// Returns the run that a PostgresReader takes. It has some bits of the log's number above the run's index, so that a
// restored copy can tell the original's connections from its own earlier ones.
constexpr int slot_run_index_bits = 44;
constexpr std::uint64_t last_slot_run = (std::uint64_t{1} << slot_run_index_bits) - 1;
constexpr std::uint64_t slot_run(std::uint32_t log, std::uint64_t index) {
    return (log == 0 ? 0 : std::uint64_t{log} % 0x7ffffU + 1) << slot_run_index_bits | index;
}

class PostgresReader {
  public:
    // `publication` empty: the source has its own. `run` rises with each process that reads this slot.
    // It changes the settings of its session. Errors: also forbidden, before that, if a pooler shares the session.
    static Result<std::unique_ptr<PostgresReader>> open(const connection::Connection& connection, std::string slot,
                                                        const std::string& publication, std::uint64_t run);
    ~PostgresReader();

    // Definitions (postgres_tables.cc). None of these takes a table's lock.
    Result<PostgresPublication> publication();
    const std::string& database() const { return database_; }  // as in PostgresTable
    // Returns the tables that match a pattern or have one of the ids, and maybe others.
    Result<std::vector<ListedTable>> list(const std::vector<TablePattern>& patterns,
                                          const std::vector<std::uint32_t>& ids = {});
    Result<PostgresTable> describe(const ListedTable& listed);  // overloaded: it is gone
    // Whether all rows of a new partition were written after it was attached, and have therefore been published.
    Result<bool> was_attached_empty(const PostgresTable& table, const std::string& partition);
    Result<std::string> type_name(std::uint32_t type_id);
    Result<bool> may_create_publication();

    // The source's own publication (postgres_tables.cc).
    Status create_publication();
    Status publish(const PostgresTable& table);
    Status unpublish_others(const std::vector<std::uint32_t>& wanted);  // except those that are locked
    // Unpublishes the tables whose UPDATEs fail because they are published. If a lock prevents that while the
    // application can write, it switches the publication's UPDATEs and DELETEs off, until restore_publication().
    Status make_publication_harmless();
    Status restore_publication();  // does nothing while there is such a table
    // Before the minor releases of May 2025, a transaction that was open while its table was published could make the
    // sender ignore that table for good. This makes it read the publication again.
    Status refresh_publication();

    Result<PostgresSlot> slot();
    // Closes their connections. Errors: also conflict, if a run of another log is reading the slot.
    Status end_earlier_runs();
    Status drop_slot();  // these two do nothing if there is none
    Status drop_publication();
    Result<int> backend();                // the process of this SQL connection
    Status end_if_blocking(int backend);  // closes its connection if another session waits for its lock

    // Returns an LSN that the slot will reach soon, and that is behind each commit that SQL has seen so far.
    Result<std::uint64_t> wal_mark();
    // Returns the open transactions that have written or altered the table, for have_ended(); empty: there are none.
    Result<std::string> writers_of(const PostgresTable& table);
    Result<std::string> open_transactions();  // the same, of all tables
    Result<bool> have_ended(const std::string& writers);
    // Holds the table's lock only while it reads. Also overloaded: the table has another version by now.
    Result<TablePiece> read_piece(const PostgresTable& table, const PieceRequest& request);
    // Returns the line of the row with `key`, or "", as of a time after `transaction`. Errors: as read_piece().
    Result<std::string> read_row(const PostgresTable& table, const std::vector<std::size_t>& columns,
                                 const std::vector<std::string>& key, std::uint32_t transaction);

    // The calls below need this one first. Errors: also forbidden (wal_level, a standby, or the user's rights).
    struct Server {
        std::string system;  // its identifier
        std::uint32_t timeline = 0;
        std::uint64_t wal_end = 0;
    };
    Result<Server> connect_replication();
    // Returns the LSN at which the server left an earlier timeline, or 0 if it does not descend from that one.
    Result<std::uint64_t> end_of_timeline(const Server& server, std::uint32_t timeline);
    Status create_slot();
    struct Snapshot {
        std::uint64_t lsn = 0;
        std::int64_t time_ms = 0;  // by PostgreSQL's clock, and earlier than each commit that it does not see
    };
    // Creates the slot, or with `keeps_slot` uses another for a moment. From then on, SQL sees the commits before the
    // snapshot's LSN and no others, and the table is locked as by a SELECT.
    Result<Snapshot> take_snapshot(const PostgresTable& table, bool keeps_slot);
    Status begin_copy(const PostgresTable& table);
    Result<bool> next_row(DatabaseRow& row);  // valid until the next call. False: the copy has ended

    // Begins with the commits from `lsn` on. It can be called again after end_changes().
    Status begin_changes(std::uint64_t lsn);
    Result<bool> next_message(int timeout_ms, LogMessage& message);  // valid as a row is. False: none came in time
    std::int64_t silent_ms() const;  // how long next_message() has waited since the last one
    Status confirm(std::uint64_t lsn, bool wants_reply);
    void end_changes();

  private:
    using Texts = std::vector<std::string>;

    PostgresReader(connection::Connection connection, std::string slot, const std::string& publication,
                   std::uint64_t run);
    Status apply_settings(PostgresClient& client, bool replicates) const;
    Error statement_error(Error failure);
    Result<Texts> try_script(const std::string& statements);
    Status describe_in_snapshot(PostgresTable& table, const std::string& column_list);
    Result<std::string> lacks_replicated_key(const std::string& table);
    Result<Texts> harmed_tables();
    Status lock_version(const PostgresTable& table);
    Status check_files(const PostgresTable& table);
    Result<Texts> run_create_slot(const std::string& temporary, bool exports);
    Result<TablePiece> copy_lines(const std::string& query, std::size_t bytes_max);

    const connection::Connection connection_;
    const std::string slot_, publication_, application_;
    int version_ = 0;           // of the server
    std::string database_;      // as in PostgresTable
    std::string money_locale_;  // lc_monetary when it was opened
    int money_places_ = 0;
    std::unique_ptr<PostgresClient> sql_, replication_;
    std::map<std::uint32_t, std::string> type_names_;
    std::string scratch_;
};

// Makes a replication connection, and checks that a source would have its sessions to itself. It changes no setting.
// Errors: those of open() and connect_replication().
Status check_postgres_for_sources(const connection::Connection& connection);

// For test_connection(). A connection works if sinks or sources can use it; the text says which cannot, and why.
Result<std::string> test_postgres_uses(const connection::Connection& connection);

}  // namespace weir::adapters

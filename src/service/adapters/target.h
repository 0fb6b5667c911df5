// What a sink writes to. The runner (connect/) owns positions, batches, retries and refused rows, so a target only
// translates: one file of sinks/ each. A target lives for one run; after any error but a refusal, a new run begins.
// Over HTTP, the client first repeats a request that met a passing error.
//
// An existing table is a contract. begin() reads it, and then either honours its types, required columns and
// partitions, or fails with `unsupported` before it has changed anything, and says what would work. If its
// owner alters it later, the target notices that before it commits, and fails with `recovering`.
//
// With these errors write() refuses rows. The runner splits the batch, down to the row that is at fault:
//   invalid_argument, too_large   its data is wrong; it becomes a dead letter
//   not_found                     it refers to a row that may still arrive; it is tried for a minute first
//   forbidden                     either the row or the target is at fault; the sink waits until it is told to SKIP
// The others mean the same in all calls:
//   unsupported                   somebody has to act; the sink stops
//   conflict                      this run cannot go on, for example because another has taken over
//   recovering                    the next run begins at once, and reads the table again
//   any other                     try again later
//
// Calls block. Owner: the one thread of a connector's process.
#pragma once

#include "base/format_rules.h"
#include "base/result.h"
#include "connection/connection.h"
#include "connection/http_client.h"
#include "record/folder_level.h"
#include "record/schema.h"
#include "store/value.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::adapters {

// `number`: a column without a declared type that holds integers or reals.
enum class Type : std::uint8_t { text, integer, real, number, boolean, timestamp, json, blob };

struct Column {
    std::string name;
    Type type = Type::text;
    bool is_new = false;  // it was added after the sink was created
    // The values of a decimal are text, with all their digits. A time with microseconds is RFC 3339.
    record::Subtype subtype = record::Subtype::none;
    std::uint8_t precision = 0, scale = 0;                   // of a decimal
    std::optional<std::vector<record::PathStep>> path = {};  // where an event's JSON has it
    // Of a column of a stream or a table: its record::Column::number, and what it is called now if that is not `name`.
    std::uint32_t number = 0;
    std::string new_name = {};
    bool is_widened =
        false;  // the sink has written it with another type that may not fit, and nobody has used RESUME since
    std::vector<record::ColumnPath> further_paths = {};  // as in record::Column
    std::string new_type = {};   // of keyed rows: its declared type, if the sink has written it with another one
    bool has_any_scale = false;  // of a decimal: its type names none, so `scale` is only what files give it
    bool is_local = false;       // of a timestamp: it has no time zone, so it is no instant
};
inline constexpr int clickhouse_places_max = 30;  // of such a decimal

struct Relation {
    enum class Kind : std::uint8_t {
        events,   // of a stream
        windows,  // final rows of a view, which are only added
        keyed,    // rows of a view or table, which replace each other
    } kind = Kind::events;
    std::vector<Column> columns;
    std::vector<std::size_t> key;            // the columns that identify a row of a view or table, or a sink's KEY
    std::optional<std::size_t> time_column;  // the event time, or window_start
};

struct Row {
    const store::Value* values = nullptr;  // one for each column; of events only with Traits::reads_columns
    std::string_view json;                 // the event, or the row as an object; on one line
    std::optional<std::string_view> key;   // Relation::key as a JSON object; without one, the record's key
    std::int64_t time_ms = 0;              // event time or start of the window
    bool is_deleted = false;               // then only the key columns have values
    // Of events:
    std::int32_t partition = 0;
    std::int64_t offset = 0;
    std::optional<std::string_view> value;  // as it is stored
    std::string_view headers;               // for record::read_headers()
    std::int64_t arrived_ms = 0;            // when it was stored
    std::string_view origin;                // of a dead letter, which may be older than Sink::origin
};

using EventPlace = std::pair<std::int32_t, std::int64_t>;     // the partition and the offset of an event
using WriteNumber = std::pair<std::uint64_t, std::uint64_t>;  // a run, and a number that rises within it

struct Position {
    std::string cursor;  // opaque; "": nothing was read yet
    // The offsets of the stream before the cursor, whoever wrote them, and gaps too. For rows that are written in
    // passes, it is the run that began the last pass.
    std::int64_t passed = 0;
    std::int64_t written = 0, refused = 0;
    std::int64_t resent = 0;  // the number of the last dead letter that was sent again

    std::string text() const;
    static std::optional<Position> parse(std::string_view text);
    bool operator==(const Position&) const = default;
};

struct Batch {
    std::span<const Row> rows;
    std::string id;  // the same rows of a stream get the same id again
    Position after;
    // Of keyed rows. A pass writes all rows of the relation (`is_snapshot`), ends with sweep(), and goes on with
    // changes.
    std::string pass = {};
    bool is_snapshot = false;
    std::string index = {};  // of the log, at which the rows were read
};

enum class FileFormat : std::uint8_t { parquet, ndjson, iceberg, records };
constexpr const char* extension_of(FileFormat format, bool is_lossless) {
    if (format == FileFormat::records && is_lossless) return ".ndjson.zst";
    return format == FileFormat::records || format == FileFormat::ndjson ? ".ndjson" : ".parquet";
}

struct Sink {
    connection::Connection connection;
    std::string target;  // a table, collection, key, folder or topic
    FileFormat format = FileFormat::parquet;
    Relation relation;
    std::string name;
    std::string id;      // random, for as long as the sink exists
    std::string epoch;   // random; a position of another epoch is void (RESUME ... FROM)
    std::string origin;  // the relation's id and the log's number
    std::uint32_t log = 0;
    std::uint64_t run = 0;              // rises within a log
    bool overwrites = true;             // false: a sink of keyed rows must not begin where others have written
    std::string scratch_dir = {};       // for files without a name
    Format created_in = format_newest;  // a sink keeps the form of its output through upgrades
    std::vector<std::string> first_columns = {};            // of the relation, when the sink was created
    bool has_begun = false;                                 // begin() has succeeded in this epoch before
    bool deletes_on_tombstone = false;                      // events with a key can then be deleted rows
    std::int64_t every_ms = 0, max_length = 0, ttl_ms = 0;  // EVERY, MAXLEN and TTL; 0: none
    int timeout_s = 30;                                     // TIMEOUT of a webhook
    connection::OnRetry on_retry = {};
    std::string relation_name = {};
    std::int64_t revision = 0;  // of the sink's definition; RESUME raises it
    // The target changes this text, and the runner keeps it for the next run (known_columns.h).
    std::shared_ptr<std::string> known_columns = std::make_shared<std::string>();
    bool is_lossless = false;  // then the relation ends with the columns of record_lines.h, if the target has columns
    std::vector<record::FolderLevel> folders = {};  // PARTITION BY; empty: by day
};

struct Traits {
    bool stores_position = false;  // begin() returns it. Otherwise the log has it
    bool repeats_ranges = false;   // a batch's range is logged first, and a retry has the same rows
    bool collects_files = false;   // write() only collects, until commit()
    bool replaces_files = false;   // write() collects one file, until replace_range(); commit() shows those files
    bool notes_keys = false;       // keep() tells sweep() what stays, so a pass can sweep before it writes
    bool reads_columns = false;
    bool widens_decimals = false, widens_integers = false;  // begin() follows Column::is_widened, or fails
    bool retypes_keyed = false;                             // and Column::new_type
    bool reads_events = true;                               // Row::json, value and headers of events
    std::size_t rows_max = 10'000, bytes_max = 4 << 20;     // of a batch
    bool reads_back = false;        // it has describe() and scan(), although the log has its position
    bool deduplicates = false;      // by a batch's id, so the range of each part of a split batch is logged too
    std::int64_t rest_ms = 0;       // after a batch that was not full, unless the sink has EVERY
    bool finds_missing = false;     // it has lacks_any() and scan_places(), and takes old events at any time
    bool has_transactions = false;  // it has atomically()

    bool can_verify() const { return stores_position || reads_back; }
};
// `replaces_files`: the rows of an Iceberg table change.
Traits traits_of(connection::Kind kind, FileFormat format, bool replaces_files = false);

// What one file has of a view or table: the rows after those of the file before it. The last file's range has no end.
struct KeyRange {
    std::string last;                 // the cursor of its last row. Cursors sort as their keys do
    std::size_t rows = 0, bytes = 0;  // as they were read
};
inline constexpr const char* after_all_keys = "~";  // sorts after every cursor

using CountsByColumn = std::map<std::string, std::int64_t>;

// A row in the form in which its target stores it. `key` is for people too. Equal rows have equal contents.
using OnContent = std::function<Status(std::string_view key, std::string_view content)>;

class MeaningCheck;

class Target {
  public:
    virtual ~Target() = default;
    // Connects, shuts out older runs, and creates what is missing. Returns the position that it has of this epoch.
    virtual Result<std::optional<Position>> begin() { return std::optional<Position>(); }
    // A batch without rows only moves the position.
    virtual Status write(const Batch& batch) = 0;
    // Deletes the rows that `pass` has not written, unless their window starts before `kept_before_ms`.
    virtual Status sweep(const std::string& /*pass*/, std::int64_t /*kept_before_ms*/) { return {}; }
    // Readers see all writes and the sweep of `work` at once, or none. An error ends the run, which rolls them back.
    virtual Status atomically(const std::function<Status()>& work) { return work(); }
    // A run may continue the pass of the run before it, unless this text has changed, as it does with a new table.
    virtual std::string identity() const { return {}; }
    // The number of the target's newest keyed row. If it has fallen, as after a restore, a run begins a new pass.
    virtual WriteNumber newest_write() const { return {}; }
    // True: it renames its columns where it can, and warning() names the others (column_names.h).
    virtual bool follows_names() const { return false; }
    // With Traits::notes_keys: the next sweep() keeps these rows. It can fail with the errors by which write() refuses.
    virtual Status keep(std::span<const Row> /*rows*/) { return {}; }
    virtual std::size_t held_bytes() const { return 0; }  // of memory, until commit()
    virtual bool is_full() const { return false; }        // commit() is due
    virtual Status commit(const std::string& /*id*/, const Position& /*after*/) { return {}; }
    virtual Status maintain() { return {}; }            // called about once a second
    virtual std::string warning() const { return {}; }  // what of the rows will not arrive, or of maintain()
    // Returns how many values a lossless sink has replaced with NULL since the last call, because they did not fit
    // their columns.
    virtual CountsByColumn take_misfits() { return {}; }

    // With Traits::replaces_files. Returns the ranges of the files, in order, with those that wait for commit().
    virtual std::vector<KeyRange> ranges() const { return {}; }
    // Makes one file of the rows that write() has collected, if there are any. It replaces the files whose last row is
    // after `after`, up to `until`. Returns false if one of those has the same rows, and stays.
    virtual Result<bool> replace_range(const std::string& /*after*/, const std::string& /*until*/,
                                       const KeyRange& /*range*/) {
        return false;
    }

    // Errors: recovering, if the table's definition is no longer the one that begin() has read.
    virtual Status check_unaltered() { return {}; }
    // Replaces a connection that no longer works, for a verification or an idle sink. A write needs no such call,
    // because its failure begins a new run. If the target is still down, the next request says so.
    virtual void reconnect_if_lost() {}
    // For an idle sink. Fails as write() would if the target was put back to an earlier state, or with `io` if it
    // cannot tell. It changes no row.
    virtual Status check_not_restored() { return {}; }

    // With Traits::can_verify(); neither changes it. describe() shows what it would have of these rows, all or none,
    // and refuses rows as write() does. Of a deleted row only the key counts. It also reads each value back by its
    // column's type, and marks the content of a row unless `check` agrees with all of them (meaning.h).
    virtual Status describe(std::span<const Row> /*rows*/, MeaningCheck& /*check*/, const OnContent& /*on_row*/) {
        return cannot_verify();
    }
    // Shows what it has, without the rows of a view whose window starts before `from_ms`.
    virtual Status scan(std::int64_t /*from_ms*/, const OnContent& /*on_row*/) { return cannot_verify(); }
    // False: an event's key is not place_of() it, so that an old event looks like a row of somebody else.
    virtual bool has_places() const { return true; }
    // After begin(). False: it may not alter its columns, whatever its Traits say of wider types.
    virtual bool owns_columns() const { return true; }

    // With Traits::finds_missing, for a stream. Whether the table has lost one of these events, which it once had.
    // False also means that it cannot tell.
    virtual Result<bool> lacks_any(std::span<const EventPlace> /*written*/) { return false; }
    // Replaces lacks_any() for a table without has_places(). Returns nothing if counting is slow, or if the table
    // removes rows by itself.
    virtual Result<std::optional<std::int64_t>> count_rows() { return std::optional<std::int64_t>(); }
    virtual Status scan_places(const OnContent& on_row) { return scan(INT64_MIN, on_row); }  // only keys are needed

  private:
    static Error cannot_verify() { return {Errc::io, "this kind of target cannot be verified"}; }
};

inline std::string place_of(std::int64_t partition, std::int64_t offset) {
    return concat(partition, ':', offset);
}

// For a sink with KEY: the rows that no later one replaces, in their order.
std::vector<Row> last_of_each_key(std::span<const Row> rows);

// Errors: invalid_argument, if PostgreSQL would cut the name of the target or of a column.
Status check_postgres_names(const std::string& target, const std::vector<std::string>& columns);

// `sink` outlives the target.
std::unique_ptr<Target> make_target(const Sink& sink);

// Connects and checks the rights that a sink needs, as far as that leaves nothing behind. Returns what answered.
Result<std::string> test_connection(const connection::Connection& connection);

// The newest version of the Iceberg table in the folder `target`, as the JSON of the REST catalog's LoadTableResult.
// Errors: not_found, corrupt, io.
Result<std::string> load_iceberg_table(const connection::Connection& connection, const std::string& target);

}  // namespace weir::adapters

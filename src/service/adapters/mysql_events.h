// The events of MySQL's and MariaDB's binlog. Rows are decoded from their table map alone, so no schema history is
// needed.
//
//   seconds u32 | type u8 | server u32 | size u32 | end in its file u32 | flags u16 | body | optional CRC-32
//
// Pure functions. Errors: invalid_argument (the bytes are no such event), io (a wrong checksum).
#pragma once

#include "adapters/mysql_gtids.h"
#include "adapters/mysql_values.h"
#include "base/limits.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters::mysql {

inline constexpr std::size_t inflated_bytes_max = 128 * limits::mib;  // a larger compressed event counts as unreadable
inline constexpr std::size_t columns_max = 4096;

// A decoded event. Its string views point into the bytes that it was read from, or into `inflated`. A field marked "of
// KIND" applies only to events of that kind.
struct Event {
    enum class Kind : std::uint8_t {
        ignored,
        position,   // a heartbeat, or the start of another file
        gtid,       // begins a transaction
        anonymous,  // begins a transaction without a GTID
        statement,
        table_map,
        insert,
        update,
        remove,
        unreadable_rows,  // a partial update of JSON, or too many bytes
        commit,
        prepare,     // ends the first part of an XA transaction
        payload,     // the events of one transaction, without checksums
        unreadable,  // anything may have changed, in the rest of this transaction
        text_write,  // a write logged as a statement: LOAD DATA, or a statement that cannot be decompressed
        unknown,
    };
    Kind kind = Kind::ignored;
    std::uint8_t type = 0;
    std::int64_t time_ms = 0;  // in whole seconds
    std::uint32_t end = 0;     // the offset in the binlog file at which the event ends; 0: unknown
    std::uint32_t file = 0;    // of position: the number in the binlog file's name
    bool is_heartbeat = false;

    Gtid gtid;
    bool has_begun = false, is_xa = false;  // of gtid: no BEGIN or XA START will follow
    bool is_committed = false;              // of prepare: with ONE PHASE

    std::string_view schema;         // of statement: the default schema; of table_map: the table's schema
    std::string_view table;          // of table_map
    std::uint64_t sql_mode = 0;      // of statement
    std::uint32_t duration_s = 0;    // of statement
    bool may_use_temporary = false;  // of statement: its names may be those of temporary tables
    std::uint64_t table_id = 0;      // of table_map and rows

    std::size_t column_count = 0;  // of rows
    bool has_all_columns = false;  // of rows
    bool hides_cascades = false;   // of rows: foreign keys may have changed other rows without an event
    std::string_view body;         // the statement, the columns of a map, the rows, or the events
    std::string inflated;
};

class EventDecoder {
  public:
    EventDecoder(bool is_mariadb, bool has_checksums) : is_mariadb_(is_mariadb), has_checksums_(has_checksums) {}
    Status read(std::string_view bytes, Event& event);

  private:
    bool is_mariadb_;
    bool has_checksums_;  // updated from the first event of each binlog file
};

// Takes the next event off the body of a payload.
std::string_view take_event(std::string_view& events);
std::uint32_t file_number(std::string_view name);  // 12 for "binlog.000012"

// Decodes the `body` of a table_map event. The columns have no names unless the server logs full metadata.
Result<std::vector<LoggedColumn>> logged_columns(std::string_view body, bool is_mariadb);

// One image of a row that has all columns.
struct RowImage {
    DatabaseRow cells;  // they point into `texts`
    std::vector<std::string> texts;
    Status read(ByteReader& in, const std::vector<LoggedColumn>& columns, const ToUtf8& to_utf8);
};

}  // namespace weir::adapters::mysql

// The tables, rows and changes of a database that a source reads, in terms that hold for any database.
//
// Cells are text. Binary values are written as \x and hexadecimal digits, and a time before the year 1 ends in " BC".
// An LSN is a position in the database's log, and increases with each commit. Pure functions.
#pragma once

#include "base/format.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

// An amount of money or a length of time, as a JSON number.
struct CellNumber {
    std::string json;      // empty: the cell has none
    bool is_exact = true;  // otherwise it is only the nearest value
};

// A column's type in a mirror, and how its cells are converted to JSON. Without `to_json`, they become JSON strings.
struct MirrorForm {
    std::string type = {};  // such as "DECIMAL(12, 2)"
    std::function<void(std::string& out, std::string_view cell)> to_json = {};
    bool is_array = false, is_json = false;    // both are true for an array of JSON values
    bool is_time = false, is_decimal = false;  // both are false for an array
    bool is_padded = false;                    // values are padded with spaces
    bool has_zero_dates = false;               // values may be invalid dates, such as 0000-00-00
    // What PostgreSQL's clients need to see the database's own type: as in record::Column.
    std::uint8_t integer_bits = 0;
    bool is_local = false;
    // For cells whose text does not compare as their value does. Events and TEXT columns get that text.
    std::string number_type = {};
    std::function<CellNumber(std::string_view cell)> to_number = {};

    // The type of a new column of a mirror whose source was created in this format.
    const std::string& type_in(Format created_in) const;
    std::string declared_type(Format created_in) const;  // with BITS or LOCAL

    void append_json(std::string& out, std::string_view cell) const;  // on one line
};

struct DatabaseColumn {
    std::string name;
    std::uint32_t type_id = 0;
    std::int32_t modifier = -1;  // of the type, such as the digits of a decimal
    // Of the fields below, a LogMessage sets only is_key. There it marks the columns by which the log identifies a row.
    std::string type_name = {};  // only the database's own code reads it
    bool is_key = false;
    std::int32_t number = 0;                  // a column that is dropped and added again gets another
    std::uint32_t altered_by = 0;             // the transaction that last changed its definition
    bool has_missing = false;                 // rows that are older than the column have a value in it
    std::optional<std::string> missing = {};  // that value as text, if all partitions have the same
    MirrorForm mirrored = {};
};

// A table or all tables of a schema, as CREATE SOURCE names them.
struct TablePattern {
    std::string schema;  // empty: whichever of the search path has the table
    std::string name;
    bool has_all = false;
};
// `target`: "table", "schema.table" or "schema.*". Each part keeps its letter case, with or without double quotes.
TablePattern table_pattern(std::string_view target);
std::string table_target(std::string_view schema, std::string_view name);  // the reverse, with quotes where needed

// The facts about a table that are cheap enough to poll for all tables every second.
struct ListedTable {
    std::uint32_t id = 0;
    std::string schema, name;
    bool is_visible = false;  // in the search path
    bool is_whole = false;    // it is a table, and no partition
    std::string version;      // changes with each migration that may concern it
    // Changes whenever the log may have missed changes to the table. Empty: not all of the table's changes are logged.
    std::string published;
    std::string publication_fault;
    std::int64_t rows = 0, bytes = 0;  // estimates
    std::string column_list = {};      // the numbers of the published columns, as in {1,3}; empty: all columns
    bool is_ahead = false;             // the log's reader has not reached this version, so the table waits for a copy

    std::string target() const { return table_target(schema, name); }
    bool matches(const TablePattern& pattern) const;
};

// The description of a table. Each database's adapter derives a struct from this one and adds its own fields.
struct DatabaseTable {
    std::uint32_t id = 0;
    std::string name;     // for SQL
    std::string version;  // as in ListedTable
    std::string fault;    // why its changes cannot be read safely. The rest may then be incomplete
    std::string denial;   // why the database user lacks the rights to start reading the table
    std::string caveat;   // a warning for a new mirror
    std::string warning;  // a warning that applies for as long as the table is read
    std::vector<DatabaseColumn> columns;
    std::vector<std::size_t> key;        // indexes of `columns`, in the order of the key's index
    std::vector<std::string> generated;  // the names of the other columns, which a source leaves out
    bool is_partitioned = false;
    std::string partition_files;  // changes when a partition is added, removed, truncated or rewritten
    std::string database;         // identifies the database in which `id` and the column numbers are valid
};

struct DatabaseCell {
    enum class State : std::uint8_t { null, text, unchanged } state = State::null;  // unchanged: it was not sent
    std::string_view text = {};
};
using DatabaseRow = std::vector<DatabaseCell>;

// The next rows of a table, in the order of its key.
struct PieceRequest {
    std::vector<std::size_t> columns;     // indexes into those of the table
    std::vector<std::string> after;       // a key; empty: from the first row
    std::vector<std::string> partitions;  // as the database has named them; empty: all
    std::size_t rows_max = 0, bytes_max = 0;
};
struct TablePiece {
    std::string lines;  // for parse_copy_line(); each ends in a line feed
    std::size_t rows = 0;
    bool is_last = false;
    std::uint64_t lsn = 0;  // the end of the log just after the rows were read
};
// Splits a line in the text format of COPY: tabs separate the cells, \N is NULL, and a backslash starts an escape. The
// cells point into `line` or `scratch`.
void parse_copy_line(std::string_view line, DatabaseRow& row, std::string& scratch);

struct LogMessage {
    enum class Kind : std::uint8_t { other, keep_alive, begin, commit, relation, insert, update, remove, truncate };
    Kind kind = Kind::other;
    // Of begin: where its commit record starts. Of commit and keep_alive: all commits before this were sent.
    std::uint64_t lsn = 0;
    std::int64_t commit_ms = 0, sent_ms = 0;  // of begin
    std::uint32_t transaction = 0;            // of begin
    bool wants_reply = false;                 // of keep_alive
    std::vector<std::uint32_t> tables;
    std::vector<DatabaseColumn> columns;  // of relation
    DatabaseRow before, after;            // empty: it has none
    bool has_only_key = false;            // the other cells of `before` are NULL
};

}  // namespace weir::adapters

// PostgreSQL's rows as a source gets them: the messages of logical replication, the lines of COPY, and their values as
// JSON. It follows "Logical Replication Message Formats" in PostgreSQL's manual, for version 1 of pgoutput. Values are
// text, with DateStyle ISO, TimeZone UTC and bytea_output hex. Pure functions.
#pragma once

#include "adapters/postgres_values.h"
#include "base/result.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

struct PostgresColumn {
    std::string name;
    std::uint32_t type_id = 0;
    std::int32_t modifier = -1;  // of the type, such as the digits of a numeric
    // Of these, messages have only is_key, which is then true for each column of the REPLICA IDENTITY:
    std::string type_name = {};  // for PostgresType::named()
    bool is_key = false;
    std::int32_t number = 0;                  // a column that is dropped and added again gets another
    std::uint32_t altered_by = 0;             // the transaction that last changed its definition
    bool has_missing = false;                 // rows that are older than the column have a value in it
    std::optional<std::string> missing = {};  // that value as text, if all partitions have the same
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

// The type that holds the column's values here, such as "DECIMAL(12, 2)". A key that it would round is TEXT.
std::string mirrored_type(const PostgresColumn& column);
// Appends a value on one line. What JSON has no form for, such as NaN, becomes a string.
void append_postgres_json(std::string& out, PostgresType type, std::string_view text);

struct PostgresCell {
    enum class State : std::uint8_t { null, text, unchanged } state = State::null;  // unchanged: it was not sent
    std::string_view text = {};
};
using PostgresRow = std::vector<PostgresCell>;

// The cells point into `scratch`.
void parse_copy_line(std::string_view line, PostgresRow& row, std::string& scratch);

struct WalMessage {
    enum class Kind : std::uint8_t { other, keep_alive, begin, commit, relation, insert, update, remove, truncate };
    Kind kind = Kind::other;
    // Of begin: where its commit record starts. Of commit and keep_alive: all commits before this were sent.
    std::uint64_t lsn = 0;
    std::int64_t commit_ms = 0, sent_ms = 0;  // of begin
    std::uint32_t transaction = 0;            // of begin
    bool wants_reply = false;                 // of keep_alive
    std::vector<std::uint32_t> tables;
    std::vector<PostgresColumn> columns;  // of relation
    PostgresRow before, after;            // empty: it has none
    bool has_only_key = false;            // the other cells of `before` are NULL
};

// The cells point into `bytes`. Errors: invalid_argument.
Status parse_wal_message(std::string_view bytes, WalMessage& message);
// Tells PostgreSQL that it can forget the commits before `lsn`.
std::string wal_confirmation(std::uint64_t lsn, bool wants_reply);

std::string lsn_text(std::uint64_t lsn);           // "16/B374D848"
std::uint64_t lsn_of_text(std::string_view text);  // 0: it is none
// Returns the LSN at which `timeline` ends according to a history file, or 0 if the file does not list it.
std::uint64_t timeline_end(std::string_view history, std::uint32_t timeline);

}  // namespace weir::adapters

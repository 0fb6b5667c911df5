// What a statement asks of a session. A query or a change of rows is only recognised here: pgsql/ reads it. Our
// other statements pass as they are. Positions count bytes from the statement's beginning.
#pragma once

#include "pgsql/translate.h"
#include "postgres/problem.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::postgres {

inline constexpr std::int64_t all_rows = INT64_MAX;

// The rows that a statement has changed, for Command::returning_query.
inline constexpr std::string_view returned_table = "sys.returned_rows";

struct CopyOptions {
    enum class Format : std::uint8_t { text, csv, binary } format = Format::text;
    bool has_header = false, matches_header = false, quotes_all = false;
    char delimiter = '\t', quote = '"', escape = '"';
    std::string null = "\\N";
};

struct Command {
    enum class Kind : std::uint8_t {
        empty,
        query,
        copy,     // TO STDOUT
        copy_in,  // FROM STDIN
        declare,
        own_read,  // SHOW STREAMS, EXPLAIN, DESCRIBE
        own_change,
        fetch,
        move,
        close,
        begin,
        commit,
        rollback,
        savepoint,
        release,
        rollback_to,
        set,
        show,
        discard,
        deallocate,
        index,    // CREATE or DROP INDEX, which change no result
        nothing,  // accepted, and there is nothing to do
    } kind = Kind::empty;
    std::string tag = {};                            // of CommandComplete, without a count
    std::optional<std::string> name = std::nullopt;  // of a cursor, savepoint, statement or variable. nullopt: ALL

    std::string text = {};            // the query, or our own statement
    std::int64_t text_position = 0;   // -1: the client has not written `text`
    bool has_subquery = false;        // our own statement contains a query
    bool declares_timestamp = false;  // CREATE or ALTER TABLE with a column that has no time zone in PostgreSQL
    bool loses_microseconds = false;  // it declares a column that has microseconds only in PostgreSQL
    bool is_keyless_table = false;    // CREATE TABLE without a key; `text` creates a stream instead
    bool declares_key = false;        // CREATE TABLE with a PRIMARY KEY in its list of columns
    bool deletes_all = false;         // TRUNCATE, or DELETE without WHERE; `text` says WHERE true
    bool is_truncate = false;
    bool is_destructive = false;  // a ROLLBACK would be expected to bring something back
    bool is_translated = false;   // INSERT, UPDATE, DELETE and EXPLAIN DELETE
    bool has_values = false;      // INSERT ... VALUES, whose rows can be held
    bool has_conflict_clause = false;
    // SELECT ... FOR UPDATE. It runs as an UPDATE whose new rows are dropped: `text` has only its FROM and WHERE, and
    // `returning_query` has the rest.
    bool is_for_update = false;
    std::optional<CopyOptions> copy = std::nullopt;

    struct Item {
        std::string name;  // of a column; empty: all of them
        std::string alias = {};
    };
    std::string table = {};        // of INSERT, UPDATE, DELETE and COPY FROM
    std::vector<Item> items = {};  // the columns of RETURNING, which `text` leaves out, or those of COPY FROM
    // If RETURNING has expressions: a query that computes them from returned_table. `items` is then all columns.
    std::string returning_query = {};

    // Of SET and BEGIN. No value: the default. SET without any is RESET ALL.
    std::vector<std::pair<std::string, std::optional<std::string>>> variables = {};
    bool is_local = false, is_chained = false;

    bool is_binary = false, is_held = false;  // of DECLARE
    std::int64_t count = 1;                   // of FETCH and MOVE; -1: back to the beginning

    bool is_insert() const { return tag.starts_with("INSERT"); }
    bool is_returning() const { return kind == Kind::own_change && !items.empty(); }
    bool changes_rows() const { return is_insert() || tag == "UPDATE" || tag == "DELETE"; }
    bool has_only_values() const { return has_values && !has_subquery; }
    bool has_query() const { return kind == Kind::query || kind == Kind::copy || kind == Kind::declare; }
};

// The size of the first statement, with its semicolon.
std::size_t statement_size(std::string_view script);
bool is_blank(std::string_view script);  // it has only white space, comments and semicolons
Checked<Command> parse_command(std::string_view statement);
// Returns two INSERTs that have the rows of this INSERT ... VALUES between them. None: it has only one row, or a clause
// other than ON CONFLICT after its rows.
std::vector<std::string> halves_of_insert(std::string_view statement);
// Adds ON CONFLICT DO FAIL to an INSERT that has neither ON CONFLICT nor RETURNING.
std::string failing_on_conflict(std::string_view insert);
// Returns the text of a CREATE or ALTER TABLE in which no new column's DEFAULT replaces a NULL, as in PostgreSQL.
std::string with_defaults_if_absent(const Command& command);
// Puts blanks in the place of `public.` before each table of a query with our meaning for which `is_ours` says true.
std::string without_public(std::string statement, const std::function<bool(const std::string&)>& is_ours);

// A statement that is not translated takes $1, $2 ... as literals, so that it can pass to other nodes as text.
std::size_t count_parameters(std::string_view statement);
Checked<std::string> with_literals(std::string_view statement, std::span<const pgsql::Parameter> parameters);

// For one of our own statements that contains a query: says that the query is in Weirhouse's SQL, and names the
// differences from PostgreSQL that its text may meet. `zone` is the session's time zone.
std::vector<std::string> dialect_notices(const Command& command, std::string_view zone);

}  // namespace weir::postgres

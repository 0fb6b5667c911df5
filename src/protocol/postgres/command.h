// What a statement asks of a session. A query or a change of rows is only recognised here: pgsql/ reads it. Our
// other statements pass as they are. Positions count bytes from the statement's beginning.
#pragma once

#include "pgsql/definition.h"
#include "pgsql/outline.h"
#include "pgsql/translate.h"
#include "postgres/problem.h"
#include "record/text_encoding.h"
#include "sql/view_statements.h"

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

struct CopyOptions {
    enum class Format : std::uint8_t { text, csv, binary } format = Format::text;
    bool has_header = false, matches_header = false, quotes_all = false;
    char delimiter = '\t', quote = '"', escape = '"';
    std::string null = "\\N";
    record::TextEncoding encoding = record::TextEncoding::utf8;  // only COPY FROM can have another
    bool replaces = false;                                       // ON_CONFLICT replace, of COPY FROM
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
        nothing,  // accepted, and there is nothing to do
    } kind = Kind::empty;
    std::string tag = {};                            // of CommandComplete, without a count
    std::optional<std::string> name = std::nullopt;  // of a cursor, savepoint, statement or variable. nullopt: ALL

    std::string text = {};           // the query, or our own statement
    std::int64_t text_position = 0;  // -1: the client has not written `text`
    bool has_subquery = false;       // our own statement contains a query
    bool is_keyless_table = false;   // CREATE TABLE without a key; `text` creates a stream instead
    bool is_destructive = false;     // a ROLLBACK would be expected to bring something back
    bool is_own_dialect = false;     // it follows sql::own_dialect_mark
    bool is_translated = false;      // it is a change of rows, which `change` describes
    std::optional<pgsql::Definition> definition = std::nullopt;  // if it is a CREATE whose query is to be translated
    std::optional<sql::AlterView> added_columns = std::nullopt;  // if it is an ALTER that gives a view new ones
    pgsql::Outline change = {};
    std::optional<CopyOptions> copy = std::nullopt;

    std::string table = {};                 // of COPY FROM, and of what declares columns
    std::vector<std::string> columns = {};  // of COPY FROM; none: all

    // Of SET and BEGIN. No value: the default. SET without any is RESET ALL.
    std::vector<std::pair<std::string, std::optional<std::string>>> variables = {};
    bool is_local = false, is_chained = false;

    bool is_binary = false, is_held = false;  // of DECLARE
    std::int64_t count = 1;                   // of FETCH and MOVE; -1: back to the beginning

    bool is_insert() const { return tag.starts_with("INSERT"); }
    bool is_for_update() const { return change.verb == pgsql::Outline::Verb::select; }
    bool is_truncate() const { return change.verb == pgsql::Outline::Verb::truncate; }
    bool changes_rows() const { return is_insert() || tag == "UPDATE" || tag == "DELETE"; }
    bool declares_columns() const {
        return (tag.starts_with("CREATE") || tag.starts_with("ALTER")) &&
               (tag.ends_with(" TABLE") || tag.ends_with(" STREAM"));
    }
    bool has_only_values() const { return change.has_values && !change.reads_others; }
    bool has_query() const { return kind == Kind::query || kind == Kind::copy || kind == Kind::declare; }
};

// The size of the first statement, with its semicolon.
std::size_t statement_size(std::string_view script);
bool is_blank(std::string_view script);  // it has only white space, comments and semicolons
Checked<Command> parse_command(std::string_view statement);

struct ColumnClauses {
    bool adds_local = false;
    bool adds_if_absent = false, set_if_absent = false;  // to the DEFAULT of a new column; also to SET DEFAULT
    std::vector<pgsql::Column> stored = {};              // a bare `timestamp` or `integer` leaves these as they are
};
// Adds what the columns of a stream or table need to mean what they mean in PostgreSQL: the ranges of `integer` and
// `smallint`, the microseconds and the LOCAL of a `timestamp`, and IF ABSENT. An EVENT TIME stays an instant, because
// windows and retention compare it with the server's clock. `notices` may be null.
std::string with_column_clauses(const Command& command, const ColumnClauses& clauses,
                                std::vector<std::string>* notices);
// Puts blanks in the place of `public.` before each table of a query with our meaning for which `is_ours` says true.
std::string without_public(std::string statement, const std::function<bool(const std::string&)>& is_ours);

// A statement that is not translated takes $1, $2 ... as literals, so that it can pass to other nodes as text.
std::size_t count_parameters(std::string_view statement);
Checked<std::string> with_literals(std::string_view statement, std::span<const pgsql::Parameter> parameters);

}  // namespace weir::postgres

// A query or a change with PostgreSQL's meaning becomes one with ours. Names and types are known before it runs.
//
// This is a pure function of its arguments, bounded in depth and size, so any thread may call it.
#pragma once

#include "base/result.h"
#include "pgsql/types.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::pgsql {

struct Column {
    std::string name;
    Type type = Type::text;
    std::int32_t modifier = -1;  // as in pg_attribute.atttypmod
    bool is_uuid = false;        // its type is text, unless the session has set weir.uuid
    bool defaults_to_now = false;
    bool has_months = false;   // of a result: an interval that is held as text (types.h)
    bool has_only_ms = false;  // a stored TIMESTAMP without (6)

    Type shown_type(bool shows_uuids) const { return is_uuid && shows_uuids ? Type::uuid : type; }
};

// A stream, table or view, or a table of `sys`.
struct Relation {
    std::string name;  // "access", "sys.streams"
    std::vector<Column> columns;
    bool has_hidden_columns = false;  // _offset and the others of a stream
    bool is_table = false;
};

// Run this with our own meaning and the caller's key, and give each row, to add_column() in order.
inline constexpr std::string_view relations_query =
    "SELECT \"table\", kind, \"column\", type, is_uuid, default_value FROM sys.columns ORDER BY \"table\", position";
void add_column(std::vector<Relation>& relations, std::string_view table, std::string_view kind,
                std::string_view column, std::string_view type, bool is_uuid = false,
                std::string_view default_value = {});

// pg_stat_activity reads this table. The caller brings it along with a query whose SQL names it.
inline constexpr std::string_view activity_table = "sys.postgres_activity";
inline constexpr std::string_view activity_columns =
    "pid INTEGER, database TEXT, user_name TEXT, application TEXT, host TEXT, port INTEGER, started_at TIMESTAMP, "
    "state TEXT, changed_at TIMESTAMP, statement TEXT, statement_at TIMESTAMP";

struct Session {
    std::string user;
    std::string database;
    std::string time_zone = "UTC";  // as AT TIME ZONE takes it in our SQL: Europe/Berlin, +05:30
    std::int32_t backend_pid = 0;
    // All that SHOW knows, as name and value, for current_setting() and pg_settings. Names ignore case.
    std::vector<std::pair<std::string, std::string>> settings = {};
    // All that the caller may read. It is called only if the query names one. The result must outlive translate().
    std::function<std::span<const Relation>()> relations = {};
    // For a name that is not among those, such as a table of `sys` or a stream's dead letters: what DESCRIBE says of
    // it.
    std::function<std::optional<Relation>(std::string_view name)> describe = {};
    std::int64_t server_started_at_ms = 0;
    // Whether any event of the stream has this member in its `payload`. Only a DELETE asks.
    std::function<bool(std::string_view stream, std::string_view member)> has_member = {};
    // Returns the members that the stream's recent events have. Only the error about an unknown column asks.
    std::function<std::vector<std::string>(std::string_view stream)> members = {};
    // Returns a subquery that FROM reads in the place of a stream, table or view, or nothing to read it as it is. The
    // subquery has no hidden columns, so the function is told whether the query may name one.
    std::function<std::optional<std::string>(const Relation& relation, bool names_hidden)> substitute = {};
};

struct Parameter {
    Type type = Type::unknown;              // the client's. If it is unknown, it takes the type of what it meets
    std::optional<std::string> value = {};  // in PostgreSQL's text format; none: NULL
};

struct Problem {
    std::string state;  // SQLSTATE: "42P01"
    std::string message;
    std::int64_t position = -1;     // in bytes from 0, in the text; -1: there is none
    Reason reason = {};             // of a translation; pgsql/reasons.h says what follows from it
    const char* routine = nullptr;  // PostgreSQL's function that raises it, if drivers ask for that
};

// A result column that calls pg_cancel_backend() or pg_terminate_backend(). The SQL gives the pid there. The caller
// acts on it, and puts a boolean in its place.
struct Signal {
    std::size_t column = 0;
    bool terminates = false;
};

struct SetConfig {
    std::string name, value;
    bool is_local = false;
};

// A part of a translation, and what the client has written in its place.
struct Respelling {
    std::string translated, written;
};

struct Translation {
    std::optional<Problem> error;   // if there is one, the rest is empty
    std::string sql{};              // one statement. types.h says what its values are
    std::vector<Column> columns{};  // may be empty (SELECT FROM t): then `sql` has one column that is not to be sent
    std::vector<Type>
        parameters{};  // $1, $2 ...; none is unknown. Give them back at Bind, and the columns stay the same
    // What the query asks for with set_config(). The caller sets them when it runs the query.
    std::vector<SetConfig> settings{};
    std::vector<std::string> notices{};
    std::vector<Signal> signals{};
    bool reads_streams = false;            // or tables or views, apart from an INSERT's target
    std::vector<std::string> arguments{};  // the texts for ?1, ?2 ... in the SQL of a query, which are long arrays
    std::vector<std::string> relations{};  // the stored ones that it names
    bool counts_local_days = false;        // it moves a time by days that can have 23 or 25 hours
    bool has_local_times = false;          // one of those, or the result, has a `timestamp` column
    std::vector<Respelling> respellings{};
};

// Returns a message about the translated SQL with each part that it quotes as the client has written it.
std::string in_written_words(std::string_view message, const Translation& translation);

// `text` is one SELECT, VALUES, WITH or TABLE, also in parentheses, with or without ';'. `parameters` may be fewer
// than the text uses, unless the SQL is to be run. EXPLAIN may stand before it, and then also before a query that only
// our own SQL has.
Translation translate(std::string_view text, const Session& session, std::span<const Parameter> parameters = {});

// The same for a change of rows (syntax/change.h), whose columns are those of RETURNING. An INSERT gives a time without
// an offset as text, so it must run with the session's zone. A parameter that is a whole value of an INSERT learns its
// column's type only while it has no value: text is left to the column, which reads more forms than the type has.
Translation translate_change(std::string_view text, const Session& session, std::span<const Parameter> parameters = {});

// Returns a `timestamp` as its column holds it: its clock with a Z, which no session's zone moves. Nothing: it is none.
std::optional<std::string> local_time_in_utc(std::string_view text);
// Says why no definition can have this query, if that is so.
std::optional<Problem> unstorable(const Translation& query);
// Returns the SQL that converts a value of a translated query (types.h) to our own type.
std::string in_own_type(Type type, const std::string& sql);

// The error that translate() or translate_change() would give for the syntax alone.
std::optional<Problem> syntax_error(std::string_view text, bool is_change);

}  // namespace weir::pgsql

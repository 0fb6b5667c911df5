// User SQL to what SQLite runs, and the types of what it gives. binder.h does the work.
#pragma once

#include "base/result.h"
#include "base/semantics_rules.h"
#include "base/warning.h"
#include "binder/places.h"
#include "binder/time_bucket.h"
#include "record/exact_number.h"
#include "record/schema.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::sql {

// A table of a WITH with this name selects the name of a time zone. The tables before it, which are plain views, are
// bound in that zone. It serves the PostgreSQL port, whose translation has already applied the zone to the query
// itself.
inline constexpr std::string_view zone_of_views_table = "weir zone of views";

// The type of a column that holds times in some rows, or numbers that are times, such as `ts + 1`: compared as a
// TIMESTAMP is, and shown as a column without a type.
inline constexpr std::string_view some_time = "TIMESTAMP?";

// The type of a column that was read out of JSON: text or a number as it came. Shown as a column without a type.
inline constexpr std::string_view some_json = "JSON?";
// The type of a column that is computed and always a number: INTEGER or REAL, row by row.
inline constexpr std::string_view some_number = "NUMBER?";
// The type of a column that is computed and always text. Unlike a TEXT column, it has no affinity.
inline constexpr std::string_view some_text = "TEXT?";
// The type of text in which every UUID has one spelling (record::Subtype::uuid). It is shown as TEXT.
inline constexpr std::string_view some_uuid = "UUID?";
// The type of a day, which is text such as '2026-03-06', and of a length of time in milliseconds.
inline constexpr std::string_view some_date = "DATE?";
inline constexpr std::string_view some_duration = "DURATION?";
inline constexpr std::string_view real_duration = "REAL DURATION?";  // such as an average
// A difference of two DATEs, and an average of such. They are numbers, which count days beside an INTERVAL.
inline constexpr std::string_view some_days = "DAYS?";
inline constexpr std::string_view real_days = "REAL DAYS?";
inline bool is_days_type(std::string_view type) {
    return type == some_days || type == real_days;
}
// A sum of integers. It is an INTEGER whose quotient keeps its fraction.
inline constexpr std::string_view some_total = "TOTAL?";
// A condition and a JSON document that are computed. Results show them as 1 or 0, and as a string.
inline constexpr std::string_view some_condition = "CONDITION?";
inline constexpr std::string_view some_document = "DOCUMENT?";
// A REAL that version 0.3 declared as DECIMAL has a type such as "DECIMAL(*, 2)?". A DECIMAL has the name of its
// record::DecimalType.
std::string old_decimal_name(record::DecimalType digits);
std::optional<record::DecimalType> old_decimal_named(std::string_view type);
inline bool is_decimal_type(std::string_view type) {
    return record::DecimalType::named(type).has_value();
}
// What people are told. Empty: the values have no single type.
std::string shown_type(std::string_view type);

// What a search needs to know about a column of a stream (search.h).
struct FieldColumn {
    std::string column;
    std::vector<std::string> names = {};  // of the fields that it reads
    record::LogRole role = record::LogRole::none;
    std::string scale = {};
    bool is_id = false;             // it is in the DEDUP KEY
    bool is_event = false;          // JSON FROM '$'
    bool reads_bare_value = false;  // another type FROM '$'
    bool keeps_misfits = false;     // an event is stored even if its value does not fit
    bool operator==(const FieldColumn&) const = default;
};

// What the catalog knows of a name: its columns and their types ("TIMESTAMP", ...). Empty: no such table.
struct TableShape {
    std::string name;
    std::vector<std::pair<std::string, std::string>> columns;  // name, type; hidden ones too
    std::size_t hidden = 0;       // so many of the last: found by their names, but neither by `*` nor by NATURAL JOIN
    std::string event_time = {};  // of a stream: the column of its EVENT TIME, if it has one
    std::vector<std::string> key = {};         // of a table: the columns of its PRIMARY KEY
    std::string event_clock = {};              // the TIME column, if `event_time` has only the day
    std::vector<TimeBucket> buckets = {};      // of a view that a query reads: by column, or empty
    std::vector<std::string> identities = {};  // column_identities() of bound_sql.h, if they are known
    std::vector<FieldColumn> fields = {};
    bool is_encoded = false;                // `_value` may be Avro or Protobuf
    std::vector<std::string> indexed = {};  // of a table or view that a query reads: the first column of each index
    bool operator==(const TableShape&) const = default;
};

std::string shape_type(const record::Column& column);
// A stream's columns and the hidden ones behind them.
TableShape stream_shape(const std::string& name, const record::Schema& schema);
bool is_hidden_column(std::string_view name);
// What SQLite says of an expression over events (a view's, a CHECK) that names a hidden column is "no such column":
// from here on why there is none, and what to do. For any other unknown column, it suggests ADD COLUMN. Other errors
// are unchanged.
void explain_hidden_column(Error& error);

constexpr std::size_t warnings_max = 8;  // about a statement's text

// A member of a stream's `payload` that a query reads.
struct Member {
    std::string stream;
    std::string name;               // "user.id"
    bool is_below_payload = false;  // it is written with the column: payload.user.id, or payload ->> 'user'
    bool is_searched = false;       // it is a field of search(), which any stream can have
    bool operator==(const Member&) const = default;
};

// A column of a stream, table or view, or a member of it.
struct StoredValue {
    std::string table, column;
    std::string path = {};  // the right operand of ->>
    bool operator==(const StoredValue&) const = default;
};

// A use of a stored value that is right only for certain values (samples.h).
struct SampledUse {
    enum class As : std::uint8_t {
        number,  // it is TEXT or a member in arithmetic
        length,  // it is subtracted from a time
        code,    // it is TEXT that must equal `number`
        key      // it is a member that must equal `other`, in the same spelling
    } as;
    StoredValue value;
    StoredValue other = {};
    std::string number = {};
    bool operator==(const SampledUse&) const = default;
};

// A call of search().
struct CalledSearch {
    TableShape shape;  // of its relation, with only the columns that it may read
    std::string text;
    std::string zone;  // empty: that of the query
    bool operator==(const CalledSearch&) const = default;
};

struct RewrittenQuery {
    std::string sql;
    // Catalog names that the text mentions (streams, views, sys.x), as the catalog writes them; each once.
    std::vector<std::string> tables;
    // Per result column where the text tells (min(ts) -> "TIMESTAMP"), else ""; may be shorter than the result.
    std::vector<std::string> column_types;
    Places positions;   // of `sql` in the user's text, for error messages
    Warnings warnings;  // where the text may not mean what its author thinks
    std::vector<Member> members;
    // If not 0, the number of parameters in the original text. `sql` may have literals in place of some of them, and
    // has the others as ?N.
    std::size_t written_parameters = 0;
    std::vector<TimeBucket> buckets;    // by result column; may be shorter than the result
    std::vector<Member> ordered_texts;  // the stored TEXT columns that min(), max() or the first key of ORDER BY reads
    std::vector<CalledSearch> searches = {};
    Warnings doubts_in_change = {};         // more of them, if the query belongs to an INSERT, UPDATE or DELETE
    std::vector<Member> bare_columns = {};  // those that it names, of the columns with FieldColumn::reads_bare_value
    // The results that it has only because of an old SEMANTICS, as in "random() is a 64-bit integer".
    std::vector<std::string> old_results = {};
    std::vector<SampledUse> sampled = {};

    std::size_t user_position(std::size_t rewritten) const;
};

// The value of a parameter, as a literal would spell it. The binder treats the parameter as that literal.
struct Argument {
    std::string text = {};  // a string without quotes, a number with all its digits, true or false; empty for NULL
    bool is_text = false;
    bool is_exact = false;  // it is compared by its spelling, so '007' does not equal 7 (typing/equality.h)
};

// Looks a name up in the catalog (exact, then case-insensitive). What it returns must stay until it is called again.
using FindShape = std::function<const TableShape*(std::string_view name)>;

// If the text parses, `find` is asked about each table in it. Errors: invalid_argument (syntax, not a read, a TIMESTAMP
// compared with what is no time, ago() or bucket() of what is no duration), unsupported (a window outside of a view),
// too_large. `zone`: see typing/time_zone.h; empty: UTC.
Result<RewrittenQuery> rewrite_query(std::string_view text, const FindShape& find,
                                     std::span<const Argument> arguments = {}, std::string_view zone = {});

// What an expression is used as.
enum class Role : std::uint8_t {
    value,
    condition,
    distinct,  // the argument of count(DISTINCT ...), which may be a row
    member,    // a column of type ANY in a derived event: x ->> 'a' gives the member's JSON
};

struct BoundExpression {
    Placed text;       // for SQLite
    std::string type;  // as in a TableShape
};

Result<BoundExpression> bind_expression(std::string_view text, const TableShape& shape, int semantics,
                                        Role role = Role::value);

// Only the text of that: for a view's WHERE, the arguments of its aggregates, or a CHECK. `semantics`: see
// base/semantics_rules.h.
Result<std::string> rewrite_expression(std::string_view text, const TableShape& shape,
                                       int semantics = since::postgres_syntax);

}  // namespace weir::sql

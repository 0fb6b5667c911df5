// Statements as plain values. parse() knows the clauses; expressions stay text that store::Expression and SQLite
// evaluate.
#pragma once

#include "base/result.h"
#include "record/aggregate_kind.h"
#include "record/schema.h"
#include "record/stream.h"
#include "sql/flow.h"
#include "sql/places.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace weir::sql {

// schema.lenient has a clause of its own, LENIENT, which canonical() writes for undeclared streams; people need not.
// Who sent a statement, and its text as it was sent, for the stream's list of changes. parse() leaves it empty.
struct Sent {
    std::string key;  // its name; "": unknown, or the server has no keys
    std::string text;
    std::string owner = {};  // of a new stream: see log::CatalogPut
};

struct CreateStream {
    std::string name;
    bool if_not_exists = false;
    bool or_replace = false;  // not together with if_not_exists
    record::Schema schema;
    std::int64_t retain_ms = 7LL * 86'400'000;
    std::int64_t retain_bytes = -1;  // MAX, -1: none
    // Of each column: where its CHECK's text stands in the statement that was parsed; empty: it has none.
    std::vector<Places> check_places;
    std::vector<Places> default_places;  // the same of its DEFAULT
    Sent sent = {};
    // A table is a stream of changes, whose last column is deleted_column.
    bool is_table = false;
    std::vector<int> primary_key = {};
    // AS SELECT. As it was sent, such a statement has no columns yet (apply/flow_plan.h).
    std::optional<FlowQuery> query = {};
    std::vector<Places> written_check_places = {};  // as check_places, of Column::check_as_written
    // SHARD n and SHARD OF name. They only choose where it is created, so canonical() leaves them out.
    std::int32_t shard = -1;  // -1: not said
    std::string shard_of = {};
    bool states_retain = false;  // the parsed text has RETAIN or 'retention.ms' behind its list of columns
    // FOLLOW MIGRATIONS: a source may alter this table. If it is not said, only the source that has created it may.
    std::optional<bool> follows_migrations = {};
};

// The stream that a stored definition makes, without its id, version and time.
record::Stream stream_of(const CreateStream& statement, std::string text);
// What follows EVENT TIME, for a schema that has one: `ts`, or `(day, time) ZONE 'Europe/Berlin'`.
std::string event_time_text(const record::Schema& schema);
// A column that reads the member of its name; without a type it is ANY.
record::Column member_column(const std::string& name, std::optional<record::ColumnType> type);

using record::AggregateKind;

// A piece of HAVING or of a computed column: text, or what stands for a value of the row.
struct RowPiece {
    std::string text;    // where neither of the others is set
    int key = -1;        // index into CreateView::keys
    int aggregate = -1;  // index into the aggregates of items, in order, then CreateView::inner_aggregates
    Places places = {};  // of the text, or of what is in its stead

    // Of a piece without text: its place in a row that has all keys, then all aggregates.
    std::size_t slot(std::size_t keys) const {
        return key >= 0 ? static_cast<std::size_t>(key) : keys + static_cast<std::size_t>(aggregate);
    }
};

// One item of the view's SELECT list, in order: a key, an aggregate, or an expression over those.
struct ViewItem {
    std::string name;            // alias or the text
    std::int64_t position = -1;  // in the statement that was parsed
    bool is_aggregate = false;
    int key = -1;  // index into CreateView::keys
    AggregateKind aggregate = AggregateKind::count_star;
    std::string argument_sql;  // of the aggregate
    Places places;             // of argument_sql
    std::string second_sql;    // y of arg_max(x, y) and last(x ORDER BY y), q of a percentile; else empty
    Places second_places;
    double quantile = 0;     // what q says
    std::string filter_sql;  // FILTER (WHERE ...) of the aggregate; empty: none
    Places filter_places;
    std::string computed_sql;        // as written; empty: a key or an aggregate
    std::vector<RowPiece> computed;  // the same in pieces
    bool has_alias = true;           // false: the parser has named it after its text
    std::uint32_t revision = 0;      // of its column's ViewColumnHistory
};

// One GROUP BY term.
struct ViewKey {
    std::string name;  // column name in the view
    enum class Kind : std::uint8_t { window_start, window_end, expression } kind = Kind::expression;
    std::string sql;  // expression text over the stream's columns
    Places places;    // of sql
};

enum class WindowKind : std::uint8_t { none, tumble, hop, session };

// FROM stream, FROM SESSION(stream, gap), FROM TUMBLE(stream, size) or FROM HOP(stream, size, slide).
struct ViewWindow {
    WindowKind kind = WindowKind::none;
    bool in_months = false;                 // size and slide; else they are milliseconds
    std::int64_t size = 0;                  // of SESSION: the gap
    std::int64_t slide = 0;                 // of TUMBLE: the size
    std::optional<std::int64_t> offset_ms;  // nullopt: not said
    std::string zone, zone_table;           // empty: UTC
    // These are about the text that was parsed, and canonical() leaves them out.
    std::string time_column = {};  // where the window names it: it must be the stream's event time
    std::int64_t time_position = -1;
    std::string warning = {};
    std::vector<std::string> partition_by = {};  // of Flink's SESSION: they must be the terms of GROUP BY
};

enum class EmitMode : std::uint8_t { changes, final_only };

// What ALTER has done to a column of a view.
struct ViewColumnHistory {
    std::string name;
    std::string first_name = {};  // by which sinks know it; empty: it was never renamed
    // The revision of the view that added it. It shares aggregates only with the columns of that revision.
    std::uint32_t revision = 0;
    // Set if it lacks earlier events. It is NULL in the windows that start earlier. In a view without windows, it
    // counts the events that were appended from then on.
    std::optional<std::int64_t> since_ms = {};
};

struct CreateView {
    std::string name;
    bool if_not_exists = false;
    bool or_replace = false;  // not together with if_not_exists
    std::string stream;
    std::int64_t stream_position = -1;  // of its name in the statement that was parsed
    ViewWindow window;
    std::vector<ViewItem> items;
    std::vector<ViewKey> keys;  // with a window, one of them is window_start or window_end
    std::string where_sql;
    Places where_places;
    std::string having_sql;  // as written; names of items, GROUP BY terms and aggregates. Empty: every row
    std::vector<RowPiece> having;
    std::vector<ViewItem> inner_aggregates;   // of HAVING and computed columns, and no item by themselves
    std::optional<std::int64_t> lateness_ms;  // nullopt: not said; once settled, that no event is ever late
    std::int64_t keep_ms = -1;                // KEEP; -1: rows stay
    EmitMode emit = EmitMode::changes;
    std::int64_t emit_every_ms = 0;     // of changes; 0: at once
    bool from_now = false;              // FROM NOW: what the stream held before the view is not in it
    bool from_retained = false;         // FROM RETAINED: OR REPLACE may lose the rows of events that RETAIN has removed
    int semantics = 0;                  // SEMANTICS: see view_semantics; 0: not said
    bool is_semantics_implied = false;  // it is not said, and the syntax needs at least this one
    Sent sent = {};
    std::string alias = {};  // of the stream; empty: none
    std::vector<Join> joins = {};
    std::vector<Printed> printed = {};
    Placed query = {};  // all of the SELECT, without the clauses that only views have
    // Only `query` defines it (row_plan.h). `stream` and `joins` then name all that it reads; `items` and `keys` of a
    // stored definition name its columns and the parts of its key.
    bool is_row_view = false;
    bool keeps_history = false;   // KEEP HISTORY: OR REPLACE keeps the rows of windows that have lost events
    bool rebuilds = false;        // only in the log: it comes from a RebuildView, and repeats the view's definition
    bool says_grouping = false;   // `query` has the word GROUP, DISTINCT or PARTITION
    bool allows_partial = false;  // ALLOW PARTIAL: for `weir apply`, as in AlterView
    // How many statements have added or dropped columns since its rows were computed. Both need format 6.
    std::uint32_t revision = 0;
    std::vector<ViewColumnHistory> histories = {};
};

// ALTER MATERIALIZED VIEW. One statement renames the view, or renames columns, or drops and then adds columns.
struct AlterView {
    struct Renamed {
        std::string from, to;
    };
    struct Dropped {
        std::string name;
        bool if_exists = false;
    };
    struct Added {
        std::string name;
        std::string expression;
        std::string after = {};  // empty: it is the first or the last column
        bool is_first = false;
        bool if_not_exists = false;
    };
    std::string name;
    bool if_exists = false;
    std::string new_name = {};
    std::vector<Renamed> renamed = {};
    std::vector<Dropped> dropped = {};
    std::vector<Added> added = {};
    bool allows_partial = false;  // in a view without windows, a new column may count only later events
    Sent sent = {};

    bool changes_columns() const { return !dropped.empty() || !added.empty(); }
};

// ALTER MATERIALIZED VIEW ... REBUILD.
struct RebuildView {
    std::string name;
    bool if_exists = false;
    bool from_retained = false, keeps_history = false;  // as in CreateView
    Sent sent = {};
};

// What a view's text leaves to defaults and functions is fixed when the view is created: its definition names the
// version of the semantics that it has, and later programs keep that version. A stored definition that names none is of
// version 1.
//   1  LATENESS is 0 by default
//   2  no event is late by default, except with EMIT FINAL; sums of REALs are rounded once; functions read text from
//      JSON as store::Semantics::second says
//   3  expressions have PostgreSQL's syntax and functions, and the rules of binder/early_rules.h. Needs format 3
//   4  expressions are those of today's queries, and the definition stores what became of them (Printed). Its columns
//      have the types of their expressions. Needs format 4
//   5  DECIMAL and TIMESTAMP(6) are exact, the keys of joins compare as in a query, and computed JSON in a view is
//   JSON. JSON is compared
//      by value, a view without keys always has its row, first() and last() over a table go by time, and FLUSH ends the
//      wait of all events in OVER. Needs format 5
//   6  only for row views. Its expressions are those of 5. Its planner orders the joins, applies conditions early, and
//      takes any join and subqueries in expressions. Needs format 5
//   7  numbers from JSON equal text in every comparison, substring(s FOR n) starts at 1, an alias does not hide the
//      member that its own item reads, and a row view groups events before a join or the clock. TIME has
//      arithmetic. A number that is compared with now() is seconds or milliseconds by its size. Needs format 6
constexpr int view_semantics = 7;

// CREATE VIEW: a query under a name.
struct CreatePlainView {
    std::string name;
    bool if_not_exists = false;
    bool or_replace = false;
    std::string columns;  // "(a, b)"; empty: not said
    std::string query;
    std::int64_t query_position = 0;  // in the statement that was parsed
    std::string fields_of;            // AS FIELDS OF this stream, in the place of a query
};

struct DropObject {
    bool is_view = false;  // DROP STREAM / DROP MATERIALIZED VIEW (DROP VIEW too)
    std::string name;
    bool if_exists = false;
    bool cascade = false;  // what depends on it goes too
    Sent sent = {};
    bool is_table = false;  // DROP TABLE
};

// One of Kafka's topic configs (topic.h).
struct ConfigChange {
    std::string name;
    std::optional<std::string> value;  // nullopt: back to the default
};

// What changes of a stream; the rest stays. Positions are bytes of the statement.
struct AlterStream {
    struct NewColumn {
        record::Column column;
        bool if_not_exists = false;
        std::int64_t position = -1;
        Places check_places, default_places;
    };
    struct ColumnChange {
        // A CHECK or DEFAULT is dropped by setting an empty one. `path` is ADD FROM.
        enum class Kind : std::uint8_t {
            type,
            source,
            default_value,
            check,
            nullable,
            name,
            drop,
            path
        } kind = Kind::drop;
        std::string name;
        NewColumn to = {};  // has the part that `kind` names, and the position
        bool if_exists = false;
        bool from_now = false;  // of a DEFAULT: stored events keep the one that they have
    };
    struct Setting {
        std::int64_t value = 0;
        std::int64_t position = -1;
    };
    std::string name;
    bool if_exists = false;
    std::vector<NewColumn> columns;
    std::optional<Setting> retain_ms;
    std::optional<Setting> retain_bytes;  // -1: no MAX
    std::optional<Setting> delay_ms;
    std::optional<Setting> max_future_ms;
    std::optional<Setting> idle_after_ms;  // -1: never
    std::optional<Setting> dedup_within_ms;
    std::string zone_table = {};  // of time zones, for new events; empty: it stays
    Sent sent = {};
    std::optional<Setting> partitions = std::nullopt;
    std::vector<ConfigChange> configs = {};
    std::optional<std::string> subject = {};  // of SET SCHEMA; "": NONE
    std::vector<ColumnChange> changes = {};   // in this order, and before `columns` are added
    std::optional<std::vector<record::Mask>> masks = {};
    std::string new_name = {};  // of RENAME TO or SWAP WITH, which stand alone
    bool is_swap = false;
    bool compacts = false;       // COMPACT, which stands alone too
    bool is_table = false;       // ALTER TABLE
    bool keeps_numbers = false;  // of columns. settle_stream() sets it if the format in force stores them
    struct DedupKey {            // its WITHIN is dedup_within_ms
        std::vector<std::string> columns;
        std::int64_t position = -1;
        bool from_now = false;  // the ids of stored events are not read
    };
    std::optional<DedupKey> dedup_key = {};
    std::optional<bool> follows_migrations = {};
    // A source sets this for its mirror, whose columns can then get any type (apply/migration.h).
    struct Migration {
        std::vector<std::string> key = {};  // the new PRIMARY KEY; empty: it stays
        bool is_dry_run = false;
    };
    std::optional<Migration> migration = {};
};

// An expression as it was written, and where it begins in the statement that was parsed.
struct WrittenExpression {
    std::string text = {};  // empty: there is none
    std::int64_t position = 0;
};

// SET column = value
struct Assignment {
    std::string column;
    WrittenExpression value = {};  // none: DEFAULT
    bool is_excluded = false;      // the value is EXCLUDED.column
};

// An item of RETURNING.
struct ReturnedColumn {
    std::string name;  // empty: *
    std::string alias = {};
};

struct OnConflict {
    std::vector<std::string> key = {};         // empty: the clause names none
    std::vector<Assignment> assignments = {};  // none: DO NOTHING
    WrittenExpression condition = {};
    bool fails = false;  // DO FAIL, which has nothing else
};

struct Insert {
    std::string name;
    std::vector<std::string> columns;  // empty: all
    std::string query;
    std::int64_t query_position = 0;  // in the statement that was parsed
    // Set if it names no columns, and the query is no more than SELECT * FROM source [WHERE condition].
    std::string source, condition;
    std::string alias = {};
    std::optional<OnConflict> on_conflict = {};
    std::vector<ReturnedColumn> returning = {};
};

struct Update {
    std::string name;
    std::string alias = {};
    std::vector<Assignment> assignments = {};
    WrittenExpression condition = {};
    std::vector<ReturnedColumn> returning = {};
};

struct FlushView {
    std::string name;
};

struct DeleteRows {
    std::string name;
    std::string condition;
    std::int64_t condition_position = 0;  // in the statement that was parsed
    bool cascade = false;
    bool is_explained = false;  // EXPLAIN DELETE only counts
    bool forgets_ids = false;   // FORGET IDS: the events can be sent again
    std::vector<ReturnedColumn> returning = {};
};

// RETURNING INTO of a sink, which calls a service for each event.
struct CallClauses {
    using Named = std::vector<std::pair<std::string, std::string>>;  // columns, each with its name in the request
    std::string stream;                                              // of the answers; empty: the sink makes no calls
    bool uses_get = false;
    std::vector<std::string> path = {};
    Named query = {}, members = {};  // QUERY (...), BODY (...)
    std::string body = {};           // BODY column. Without any BODY, a POST has the event
    std::int64_t concurrency = 8, attempts = 8, timeout_ms = 30'000;
    std::int64_t rate = 0, rate_per_ms = 1000, cache_ms = 0;  // 0: no limit, no cache
};
// What ALTER SINK ... SET can change. That statement has -1 for those that it does not name.
inline constexpr std::array call_limits{&CallClauses::concurrency, &CallClauses::attempts,    &CallClauses::timeout_ms,
                                        &CallClauses::rate,        &CallClauses::rate_per_ms, &CallClauses::cache_ms};

// CREATE, DROP, PAUSE or RESUME of a sink or a source; ALTER, to verify it or for a sink's dead letters.
struct ChangeConnector {
    enum class Verb : std::uint8_t { create, drop, pause, resume, resend, discard, verify, alter } verb = Verb::create;
    bool is_source = false;
    bool is_optional = false;  // IF EXISTS, IF NOT EXISTS
    std::string name;
    std::string relation;  // what a sink reads, or the stream that a source fills
    std::string connection;
    std::string target;         // within the connection: a table, key, path or topic
    std::string format;         // in lower case; empty: not said
    std::int64_t every_ms = 0;  // 0: not said
    enum class From : std::uint8_t { unsaid, beginning, now, time } from = From::unsaid;
    std::int64_t from_ms = 0;
    bool follows = false;                                            // a source reads what is appended to its files
    bool overwrites = false, stops_on_error = false, skips = false;  // OVERWRITE, ON ERROR STOP, SKIP
    std::vector<std::string> key;                                    // KEY: an event replaces the row of these columns
    bool deletes_on_tombstone = false;                               // with KEY: a null value deletes that row
    std::int64_t max_length = 0, ttl_ms = 0;                         // MAXLEN and TTL; 0: not said
    // A PostgreSQL source without INTO has these in the place of `target` and `relation`: names, or "schema.*".
    std::vector<std::string> tables, excepted;
    std::string prefix;
    std::int32_t shard = -1;  // as in CreateStream
    std::string shard_of;
    std::string publication;                   // empty: the source has its own
    bool continues_on_error = false;           // ON ERROR CONTINUE
    std::optional<bool> copies_replaced = {};  // ON REPLACE COPY or STOP
    // ALTER SOURCE removes these from its two lists, and then adds `tables` and `excepted`.
    std::vector<std::string> dropped_tables = {}, dropped_exceptions = {};
    CallClauses call = {};
};

// CREATE, DROP or SILENCE of an alert, or TEST of a connection for alerts.
struct ChangeAlert {
    enum class Verb : std::uint8_t { create, drop, silence, test } verb = Verb::create;
    bool is_optional = false;  // IF EXISTS, IF NOT EXISTS
    bool or_replace = false;
    std::string name;
    std::string query;
    std::int64_t query_position = 0;  // in the statement that was parsed
    std::vector<std::string> each;    // the columns of EACH
    std::int64_t every_ms = 10'000;
    std::int64_t for_ms = 0;
    std::string connection;  // empty: not said
    std::string object;      // of SILENCE ... ON; empty: all
};

// CREATE or DROP of a saved query or a dashboard.
struct ChangeSaved {
    bool is_dashboard = false;
    bool is_drop = false;
    bool is_optional = false;  // IF EXISTS, IF NOT EXISTS
    bool or_replace = false;
    std::string name;
    std::string json;                 // its members, as PUT takes them; it is not validated yet
    std::string query;                // of a saved query
    std::int64_t query_position = 0;  // in the statement that was parsed
};

struct Show {
    enum class What : std::uint8_t {
        streams,
        views,
        watermarks,
        queries,
        sinks,
        sources,
        alerts,
        tables,
        connections,
        health
    };
    What what = What::streams;
};

struct CancelQuery {
    std::int64_t id = 0;
};

struct Select {
    std::string text;  // SELECT, WITH, VALUES; EXPLAIN and EXPLAIN QUERY PLAN before one; EXPLAIN VIEW; DESCRIBE
};

using Statement = std::variant<CreateStream, CreateView, AlterStream, Insert, DropObject, FlushView, Show, Select,
                               CancelQuery, CreatePlainView, DeleteRows, ChangeConnector, ChangeAlert, RebuildView,
                               AlterView, Update, ChangeSaved>;

// One statement, a trailing ';' allowed. Errors: invalid_argument with position and what was expected; unsupported for
// statements that are understood and not built, named.
Result<Statement> parse(std::string_view text);

// Cuts a script at its ';' (outside of quotes and comments). Blank statements are left out.
std::vector<std::string> split_statements(std::string_view script);

// The text as parse() reads it, with -> for #> and without a needless LATERAL. It keeps all positions. Returns nothing
// if that is the same text, or if parse() refuses those spellings.
std::optional<std::string> respelled_statement(std::string_view text);

// For records that outlive the data: the text with `?` for each string, number and blob, and without its comments.
std::string without_literals(std::string_view text);

// Whether a reader may say it.
bool is_read(const Statement& statement);
// Whether all of a script is that. Errors: invalid_argument, says what is not. A statement that this version does not
// know is not: another may know it.
Status check_reads(std::string_view script);

// The statement again, canonical: what the log's entry carries. parse(canonical(x)) == x in meaning.
std::string canonical(const CreateStream& statement);
std::string canonical(const CreateView& statement);
// Whether that can be parsed again, as a start must: it may be longer than what came, `because` says of what. Errors:
// too_large.
Status check_length(std::string_view canonical_text, std::string_view because);
// The same without IF NOT EXISTS, OR REPLACE and FROM RETAINED: what is defined, not when.
std::string definition(CreateStream statement);
std::string definition(CreateView statement);

// "TUMBLE(orders, 1d) ZONE 'Europe/Berlin' ...", or the stream's name: what follows FROM.
std::string source_text(const CreateView& statement);
// What the view uses that came with SEMANTICS 3, such as "HOP"; empty: nothing.
std::string_view third_feature(const CreateView& statement);
// Gives the view these semantics, or the oldest that has all it uses, with their defaults, unless it names its own.
void settle(CreateView& statement, int semantics);
// A view's definition as the log, the checkpoint and the tables have it, settled. Errors: as parse(); corrupt: it is
// another statement.
Result<CreateView> stored_view(std::string_view text);

// The definition that ALTER makes of `present`; columns go behind those that there are. Its check_places and
// default_places are of the ALTER's text. Errors: invalid_argument with position, too_large.
Result<CreateStream> altered(CreateStream present, const AlterStream& statement);

// Whether a stream of the one definition may have the other from an entry on. Its PRIMARY KEY, BY and EVENT TIME stay.
// Without `changes_columns`, so do its columns, its MASK and its DEDUP KEY. Errors: conflict, says which part may not
// change and why.
Status check_change(const CreateStream& from, const CreateStream& to, bool changes_columns = false);
// Why the other definition would lose events that the one keeps (a shorter RETAIN, a lower MAX); empty: it does not.
std::string loss_text(const CreateStream& from, const CreateStream& to);

// The query over the system tables that SHOW stands for.
std::string show_sql(const Show& statement);

// Why DROP STREAM does nothing while these views read the stream, and what to do. `views` not empty.
std::string depends_text(const std::string& stream, std::vector<std::string> views, bool is_table = false,
                         bool are_all_views = true);

// A stream name, view name: [A-Za-z0-9_][A-Za-z0-9_.-]{0,248}. Names of tables that come by themselves (sys, sys.*,
// sqlite_*, *_dead_letters, *_late) are refused too. Errors: invalid_argument, says what is wrong.
Status check_name(std::string_view name);
// A stream's dead letters and a view's late rows are tables whose names end in these: its companions.
inline constexpr std::string_view dead_letters_suffix = "_dead_letters", late_suffix = "_late";
std::string_view companion_suffix(std::string_view name);  // the one that it ends in, in any case; "": neither

}  // namespace weir::sql

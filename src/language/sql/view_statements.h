// The statements about materialized and plain views, as plain values.
#pragma once

#include "base/result.h"
#include "base/semantics_rules.h"
#include "binder/places.h"
#include "record/aggregate_kind.h"
#include "record/overflows.h"
#include "sql/flow.h"
#include "sql/relation_statements.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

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
    // In the text that was parsed: the alias by which GROUP BY has named this expression. Empty: it has not.
    std::string alias = {};
    std::int64_t alias_position = -1;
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

// The clauses of a refreshed view (refresh.h).
struct RefreshRule {
    std::int64_t every_ms = 0;  // 0: the view is incremental
    std::int64_t timeout_ms = 300'000;
    std::vector<std::string> columns = {}, primary_key = {};  // empty: not said
    std::string zone = {}, session_zone = {};  // of the whole query, or only of the plain views that it reads
    bool operator==(const RefreshRule&) const = default;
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
    int semantics = 0;                  // SEMANTICS: see base/semantics_rules.h; 0: not said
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
    // How many statements have added or dropped columns since its rows were computed.
    std::uint32_t revision = 0;
    std::vector<ViewColumnHistory> histories = {};
    RefreshRule refresh = {};
    bool is_protected = false;
    std::uint64_t key_pairs_max = 0;  // MAX n PAIRS PER KEY of a row view; 0: not said
    CustomerClause customers = {};
    std::string origin = {};            // of TRANSLATED (origin.h); empty: the query was written in our own SQL
    bool takes_current_tables = false;  // as in RebuildView. It is never stored

    bool is_refreshed() const { return refresh.every_ms > 0; }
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
    bool accepts_deleted = false;                  // ACCEPT DELETED EVENTS, which stands alone
    std::optional<bool> protects = {};             // SET PROTECTED, which stands alone
    std::optional<CustomerClause> customers = {};  // SET PER CUSTOMER or FOR ALL CUSTOMERS, which stands alone

    bool changes_columns() const { return !dropped.empty() || !added.empty(); }
    // ACCEPT PARTIAL JOINS sets both flags. Its name may also be that of a derived stream or table.
    bool accepts_partial_joins() const { return accepts_deleted && allows_partial; }
};

// ALTER MATERIALIZED VIEW ... REBUILD.
struct RebuildView {
    std::string name;
    bool if_exists = false;
    bool from_retained = false, keeps_history = false;  // as in CreateView
    Sent sent = {};
    bool takes_current_tables = false;  // WITH CURRENT TABLES: events may get other partners than they had
};

// CREATE VIEW: a query under a name.
struct CreatePlainView {
    std::string name;
    bool if_not_exists = false;
    bool or_replace = false;
    std::string columns;  // "(a, b)"; empty: not said
    std::string query;
    std::int64_t query_position = 0;  // in the statement that was parsed
    std::string fields_of;            // AS FIELDS OF this stream, in the place of a query
    bool follows_rename = false;      // the server has written the query, which means what the old one did
    // REBUILD or KEEP RESULTS: what becomes of the materialized views that have a copy of its old text.
    enum class Copies : std::uint8_t { unsaid, rebuild, keep } copies = Copies::unsaid;
};

struct RefreshView {
    std::string name;
};

// ALTER of any flow with RESEND UNMATCHED EVENTS, DISCARD UNMATCHED EVENTS or ACCEPT OMISSIONS.
struct ChangeOmissions {
    std::string name;
    record::OmissionChange change = record::OmissionChange::resend;
};

struct FlushView {
    std::string name;
};

// The text that the log's entry carries, and the same without IF NOT EXISTS, OR REPLACE and FROM RETAINED.
std::string canonical(const CreateView& statement);
std::string definition(CreateView statement);

// "TUMBLE(orders, 1d) ZONE 'Europe/Berlin' ...", or the stream's name: what follows FROM.
std::string source_text(const CreateView& statement);
// What the view uses that came with since::general_views, such as "HOP"; empty: nothing.
std::string_view general_view_feature(const CreateView& statement);
// Gives the view these semantics, or the oldest that has all it uses, with their defaults, unless it names its own.
void settle(CreateView& statement, int semantics);
// A view's definition as the log, the checkpoint and the tables have it, settled. Errors: as parse(); corrupt: it is
// another statement.
Result<CreateView> stored_view(std::string_view text);

}  // namespace weir::sql

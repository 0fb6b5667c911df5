// The plan of a row view: a materialized view that reads tables or views, or does more than group one stream.
//
// It is a tree of steps. Each gives keyed rows, and tells the next step how they change. Subqueries and WITH are steps
// like any other, so they are created and dropped with their view. flow/row_flow.h runs them.
#pragma once

#include "base/result.h"
#include "base/warning.h"
#include "binder/rewrite.h"
#include "record/stream.h"
#include "sql/joined_row.h"
#include "sql/view_statements.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

constexpr std::size_t row_steps_max = 100;
constexpr std::uint64_t row_items_per_group = 4;  // in the limit of its state: a row has an item in most steps
constexpr std::int64_t top_rows_max = 10'000;

// Columns are those of the step's input, here and below.
struct RowTerm {
    int column = -1;
    std::string sql = {};  // for SQLite, where it is no column
    bool operator==(const RowTerm&) const = default;
};

struct RowSort {
    std::size_t column = 0;
    bool is_descending = false;
    bool has_nulls_first = true;
};

struct RowAggregate {
    AggregateKind kind = AggregateKind::count;
    std::size_t value = 0;
    std::size_t needed = 0;           // a row counts if this is not NULL
    std::vector<RowSort> order = {};  // of those that pick or join values. The row's key decides ties
    double quantile = 0;
    std::optional<std::string> separator = {};  // set: string_agg or array_agg, whatever `kind` says
    bool is_array = false;
    bool is_distinct = false;  // of string_agg and array_agg
    bool is_exact = false;     // a sum or an average of DECIMALs
    // Where a row stands for several events, these columns say how often it counts, and of how many values its own
    // value is the sum.
    std::optional<std::size_t> repeats = {}, summed = {};
};

struct RowRangeEnd {
    int column = -1;       // -1: the range has no such end
    bool is_open = false;  // NULL means that it has no such end. Otherwise a row with NULL there has no partner
    bool operator==(const RowRangeEnd&) const = default;
};
using RowRange = std::array<RowRangeEnd, 2>;  // the low and the high end

struct RowAsOf {
    std::array<std::size_t, 2> times = {};  // the columns of the left and the right side
    bool looks_back = true;  // the partner is the last row up to the left time, or else the first from it
    bool is_strict = false;  // the times must differ
    bool operator==(const RowAsOf&) const = default;
};

constexpr std::uint64_t key_pairs_default = 1'000'000;  // a view can only lower it

struct RowJoin {
    enum class Kind : std::uint8_t {
        look_up,  // each left row with its first partner, or with NULLs. It keeps its key
        exists,   // each left row, with NULLs for the right one. It keeps its key
        pairs,    // each pair, with both keys. If a row can be alone, a last part of the key says which sides are there
    };
    Kind kind = Kind::look_up;
    // Of pairs, for the left and the right side: whether a row without a partner appears, and the parts of its key.
    std::array<bool, 2> can_be_alone = {};
    std::array<std::size_t, 2> key_parts = {};
    std::string name = {};  // for messages: "the join with orders"
    // Its limits count the pairs that pass its condition, and not all pairs with equal join keys.
    bool counts_passing = false;
    // For the left and the right side. Rows can pass the condition only if neither one's low end is above the other's
    // high end.
    std::optional<std::array<RowRange, 2>> ranges = {};
    std::optional<RowAsOf> as_of = {};  // of a look-up
    std::uint64_t key_pairs_max = 0;    // the most pairs of a key that has several rows on each side
    bool is_many_to_many = false;       // its equalities cover the whole key of neither side
};

// One comparison of a time with now() plus an offset.
struct RowClockBound {
    std::size_t column = 0;
    std::int64_t offset_ms = 0;
    bool is_later = false;  // the time must be later than that, or else earlier
    bool is_strict = false;
    bool has_microseconds = false;
    bool operator==(const RowClockBound&) const = default;
};

constexpr std::int64_t unbounded_rows = std::int64_t{1} << 40;  // beyond every partition

struct RowWindowCall {
    enum class Function : std::uint8_t { row_number, rank, dense_rank, shifted, first_value, last_value, aggregate };
    Function function = Function::row_number;
    // The rows of its frame, counted from the current one. `shifted` is lag or lead, and reads the row `first`.
    std::int64_t first = -unbounded_rows, last = 0;
    bool has_peers = true;  // RANGE: the current row stands for all that sort as it does
    std::size_t value = 0;
    std::optional<std::size_t> fallback = {};  // the default of lag and lead
    RowAggregate aggregate = {};
    // RANGE with a distance. An end of the frame that is not unbounded lies so far from the row's number in the column
    // `measured`, in the direction of the order.
    std::optional<std::size_t> measured = {};
    std::array<double, 2> distances = {};
};

// The KEEP of a view that groups the windows of another by a bucket.
struct RowRollup {
    std::int64_t keep_ms = 0;  // record::retain_forever_ms for KEEP FOREVER
    std::size_t part = 0;      // of the group's key, which is the bucket
    std::string bucket_sql = {};
    record::Schema schema = {};                   // of that expression: one column, the window's start
    std::optional<std::size_t> source_part = {};  // set if the source is a rollup: the bucket in its key
};

struct RowStep {
    enum class Kind : std::uint8_t {
        source,  // the used columns of a table, a view or a stream; with a window, then its start and end
        map,     // `terms` of the rows for which `where_sql` holds
        group,   // `keys`, then `aggregates`
        top,     // the first `count` rows for each value of `keys`; if `is_ranked`, then the rank
        join,    // the left row, the right one, then 1 if there is a right one. Partners also pass `where_sql`
        clock,   // the rows that are within all `bounds` now
        over,    // the row, then `calls` over the partition with its `keys`, in `order`
        unite,   // the rows of all inputs. The input's number begins their keys
        each,    // for each element of the column keys[0]: the `used` columns, then its key, value and type
        window,  // for each `window` that holds the time in keys[0]: the row, then the window's start and end
    };
    Kind kind = Kind::map;
    std::vector<std::size_t> inputs = {};  // earlier steps
    record::Schema schema = {};            // of its first input
    bool only_grows = false;               // that input is events, which never change

    record::StreamPtr source = {};
    // For each column that it gives: the column of `source`, or -1 if that was dropped; and whether anything reads it.
    std::vector<int> columns = {};
    std::vector<bool> used = {};
    ViewWindow window = {};
    bool gets_old_rows = false;  // `source` is a table and tells them, so the step keeps no copy. Apply sets it

    std::string where_sql = {};
    std::vector<RowTerm> terms = {};

    std::vector<std::size_t> keys = {};     // of a join: the left columns that give `right_keys`
    std::vector<std::size_t> members = {};  // of a group or a top: the parts of its key in which 9 and "9" are one
    std::vector<RowAggregate> aggregates = {};
    std::vector<RowSort> order = {};
    std::size_t count = 0;
    bool is_ranked = false;
    bool skips_oversized = false;  // of json_each: a row with too many elements is left out

    std::vector<std::size_t> right_keys = {};
    record::Schema right_schema = {};
    RowJoin join = {};

    std::vector<RowClockBound> bounds = {};
    std::optional<std::size_t> ends_group = {};  // of a clock: the step whose groups are erased when they have left
    std::vector<RowWindowCall> calls = {};
    std::optional<RowRollup> rollup = {};     // of a group
    std::vector<std::size_t> key_parts = {};  // of each input that is united; empty: they all have the same parts
};

struct RowPlan {
    std::vector<RowStep> steps;    // the last one gives the view's rows
    std::vector<Printed> printed;  // its expressions, columns and key, as the definition stores them
    Warnings warnings;
    std::vector<record::Expiry> expiries = {};    // of the view's rows
    std::vector<std::string> wrong_results = {};  // warnings of its older SEMANTICS, which its readers get too
    std::vector<record::Expiry> shrinking = {};   // the KEEPs that take rows out of its totals
    bool can_roll_up = false;                     // it is a rollup, or would be one with a KEEP
};

// Whether an expression over such rows compiles. Errors have positions in it.
using CheckExpression = std::function<Status(const record::Schema& schema, const std::string& sql)>;

// Errors: not_found, invalid_argument, unsupported, forbidden; with a position in the statement that was parsed.
Result<RowPlan> plan_rows(const CreateView& view, const FindStream& find, const CheckExpression& check);

// A window that names a time column must name the event time of its stream. Errors: invalid_argument.
Status check_time_column(const record::Stream& stream, const ViewWindow& window);

// What stands in Printed::written before the name of a column, and of a part of the key. The `type` of a part is the
// number of the column that shows it, or empty.
constexpr std::string_view printed_column = "(column) ", printed_key = "(key) ";

// Whether it is one of those, a list of a source's columns or a join order, and no expression.
bool is_row_view_note(const Printed& printed);

// Returns the numbers of the columns that this source had when the view was created. A later column must not change
// what a star or a name means, and a dropped one must not move the others in the view's state.
std::vector<std::uint32_t> planned_numbers(const CreateView& view, const record::Stream& source);
// Changes those numbers for a view that replaces the source, so that each means the column of the same name there.
void renumber_columns(CreateView& view, const record::Stream& source, const record::Stream& replacement);

// A column for values of this type of a TableShape.
record::Column column_of_type(const std::string& name, const std::string& type);
// Any view as other flows read it, without its id.
record::Stream view_as_table(const CreateView& view, const TableShape& shape);

}  // namespace weir::sql

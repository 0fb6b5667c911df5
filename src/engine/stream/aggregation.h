// The operator of GROUP BY, over event-time windows with per-partition watermarks. Each rule has its test:
// tests/unit/stream/semantics_test.cc.
//
// A record falls in the windows that hold its event time (windows.h), and each of them treats it on its own. So a
// hopping view keeps a group for each window, and lateness, EMIT and KEEP work as with tumbling windows.
// With CLOCKS UNTRUSTED, an event time counts for the watermark only up to its append time. A record without a
// readable time counts only while no record has had one (PartitionRows::missing_times).
// Per partition: watermark = highest event time seen before the record - delay. The record is late for a window iff
// end + lateness <= that watermark. A group's state is dropped when the least watermark of all partitions has passed
// end + lateness; a partition without a record counts as minus infinity.
// Every record of a partition advances its watermark, filtered and late ones too, after its own test. WHERE comes
// before the test: what it drops is filtered, never late. REAL sums are rounded once, when they are read; without
// exact_sums they are kept per partition and merged in partition order. Integer sums are 128 bits wide: whatever they
// passed through, they read as the exact integer where it fits 64 bits, else as the nearest REAL. Text in sum and avg
// counts as the number it begins with (+ 0). count(DISTINCT x) is exact. first(x) and last(x) go by (event time,
// arrival_rank(), offset) and leave NULLs out, as all aggregates do. arg_max(x, y) and arg_min(x, y) are x, NULL or
// not, of the row with the greatest or least y; NULLs of y are left out, and of equal ones the first row counts, in the
// order of first(x). approx_quantile(x, q) is what percentile_disc(q) would be, within 1 % (detail/sketch.h). The
// percentiles are exact while a group has few enough distinct numbers (also detail/sketch.h).
//
// When rows are written (the log decides it, never a clock or a batch's size):
//   EMIT CHANGES          a group's row when the group changed
//   EMIT CHANGES EVERY d  append time is cut at the multiples of d. When an entry comes that lies behind a cut, the
//   rows
//                         become due as the cut found them. A window whose state goes has its last rows due at once.
//   EMIT FINAL            a window's rows become due when the least watermark has passed its end, each with what every
//                         partition had accepted up to its own close; what LATENESS lets in later corrects them. A
//                         group that only such rows made comes as a correction. Nothing else is written of a window
//                         before that.
// HAVING is asked of a row when it is written. One that does not satisfy it is gone from the view, and comes back when
// it does. Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "base/limits.h"
#include "base/result.h"
#include "base/semantics_rules.h"
#include "record/aggregate_kind.h"
#include "record/columns.h"
#include "record/fingerprint.h"
#include "store/expression.h"
#include "store/value.h"
#include "stream/operator.h"
#include "stream/windows.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace weir::stream {

using Aggregate = record::AggregateKind;

enum class Emit : std::uint8_t { changes, final_rows };

// Where a key or an argument comes from: a column of the stream as it is (fast path), or an expression.
struct Input {
    int column = -1;
    std::string sql;                              // used when column < 0
    std::optional<record::ColumnType> type = {};  // of an expression that gives a column's value or NULL
    bool operator==(const Input&) const = default;
};

struct GroupTerm {
    enum class Kind : std::uint8_t { window_start, window_end, input } kind = Kind::input;
    Input input;
    bool mixes_numbers = false;  // its expression may give 1 or 1.0, which are then one group
    bool is_member = false;      // so are 9 and "9" (row_key.h)
    bool operator==(const GroupTerm&) const = default;
};

struct AggregateTerm {
    Aggregate kind = Aggregate::count_star;
    Input input;
    Input by = {};               // y of arg_max(x, y) and arg_min(x, y)
    double quantile = 0;         // of approx_quantile and the percentiles, from 0 to 1
    bool is_exact = false;       // a sum of DECIMALs
    bool takes_latest = false;   // of the rows with the same y; otherwise the earliest
    bool takes_reals = false;    // the type of `input` is REAL
    std::uint32_t revision = 0;  // of the view, when ALTER added it. Different ones may cover different events
    bool operator==(const AggregateTerm&) const = default;
};

// A row's texts share this, for whoever reads the row gets it whole (store/reader.cc has a MiB more). A key stands in
// it twice. What is longer than its share is NULL, as the result of an expression that fails is: no event stops a view.
constexpr std::size_t row_text_bytes_max = 15 * limits::mib;

constexpr std::int64_t never_late_ms = INT64_MAX;  // as lateness

constexpr std::uint64_t open_windows_max = 1'000'000;  // of a view; each takes 110 bytes of memory

// How many groups KEEP removes at once, or those of one window: a row commit has to delete their rows.
constexpr std::uint64_t removed_groups_max = 100'000;

struct AggregationPlan {
    Windows windows;
    std::int64_t session_gap_ms = 0;  // above 0: sessions (sessions.cc), with windows of 1 ms
    std::int64_t lateness_ms = 0;
    std::int64_t delay_ms = 0;
    std::int32_t partitions = 1;
    std::string where_sql;  // empty: all
    std::vector<GroupTerm> keys;
    std::vector<AggregateTerm> aggregates;
    std::string having_sql;                 // over row_term()s; empty: all
    std::vector<std::string> computed_sql;  // columns that are expressions over row_term()s
    Emit emit = Emit::changes;
    std::int64_t emit_every_ms = 0;              // of changes; 0: at once
    int semantics = semantics_of_unstated_view;  // of what its expressions call
    std::int64_t keep_ms = -1;                   // KEEP; -1: rows stay
    bool exact_sums = false;
    bool always_has_row = false;  // it has no keys and no windows, and release_rows() makes its one group
    // What fit() sees to.
    std::uint64_t windows_max = open_windows_max;
    std::uint64_t groups_max = limits::open_groups_max;            // open groups
    std::uint64_t distinct_max = limits::distinct_values_max;      // values of count(DISTINCT) in all of them
    std::uint64_t state_bytes_max = limits::view_state_bytes_max;  // of groups and values, in memory or not
    // Groups and values in memory; clean ones beyond it are read back from the state store.
    std::uint64_t cache_bytes = limits::views_cache_bytes;
    std::shared_ptr<SharedCache> shared_cache = {};  // of which it takes them; null: they are its own
    record::FingerprintKey fingerprint_key = {};     // of the distinct values that have left memory
    // Where sessions spill when one entry closes more of them than memory holds; what it is opened with, or null.
    StateDrafts* drafts = nullptr;
};

// How HAVING and computed columns write the value in a slot of the row (keys, then aggregates), as SQL over what the
// operator gives it.
std::string row_term(const record::Schema& schema, const AggregationPlan& plan, std::size_t slot);
// Whether an expression over row_term()s compiles. Errors: invalid_argument, forbidden.
Status check_row_expression(const record::Schema& schema, const AggregationPlan& plan, const std::string& sql);
// Whether constants in its expressions make them fail for every event (store::check_constants). For a view that is new:
// one that is there goes on as it is. Errors: invalid_argument.
Status check_constants(const record::Schema& schema, const AggregationPlan& plan);

// `prefix` begins this view's keys in the state store; what is there is loaded (watermarks, counts; groups lazily).
// Errors: invalid_argument and forbidden from the expressions, corrupt.
Result<std::unique_ptr<Operator>> open_aggregation(const record::Schema& schema, AggregationPlan plan,
                                                   StateReader& state, std::string prefix);

}  // namespace weir::stream

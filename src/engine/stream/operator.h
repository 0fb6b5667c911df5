// What apply runs for a view: (state, batch) -> (state, changed rows, late rows). Deterministic: nothing but the plan,
// the records and their offsets decides. Owner: the apply thread.
#pragma once

#include "base/arrival_order.h"
#include "base/ids.h"
#include "base/limits.h"
#include "base/result.h"
#include "record/columns.h"
#include "store/value.h"
#include "stream/state_drafts.h"
#include "stream/stateful.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream {

// What the groups of all views take of memory. Who holds some asks for more as it grows; once all is given away, each
// holder gets its share and no more. Owner: the thread that applies.
struct SharedCache {
    std::uint64_t bytes_max = limits::views_cache_bytes;
    std::uint64_t bytes = 0;
    std::uint64_t holders = 0;
    // What a holder of `held` may have that wants `wanted`; taken.
    std::uint64_t grow(std::uint64_t held, std::uint64_t wanted);
};

// How to tell the events that have no readable time, and so count as of their arrival.
struct MissingTimes {
    int null_column = -1;        // they have NULL there
    bool shows_arrival = false;  // their column shows the append time instead
};

// One run of records of one partition, in offset order: row rows[i] of `columns` has offset base_offset + i.
// A row whose columns.event_time_ms is_stamped() has the event time append_time_ms.
struct PartitionRows {
    PartitionNo partition = 0;
    std::int64_t base_offset = 0;
    const record::ColumnBatch* columns = nullptr;
    std::span<const std::uint32_t> rows;
    std::int64_t append_time_ms = 0;  // of the entry
    bool trusts_clocks = true;        // as the stream's schema says
    // These two stay empty for a flow whose SEMANTICS lacks their rules (planner/event_rules.h).
    LogIndex entry = {};
    std::optional<MissingTimes> missing_times = {};

    std::int64_t rank() const { return arrival_rank(entry, partition); }
};

struct LateRow {
    PartitionNo partition = 0;
    std::int64_t offset = 0;
    std::uint32_t row = 0;  // of the batch
    std::int64_t window_start_ms = 0;
    std::int64_t event_time_ms = 0;
    std::uint32_t windows = 1;  // that it missed: this one and those that follow it
};

// seen = filtered + windowed + late. A record that missed some of its windows is late.
struct ViewCounts {
    std::uint64_t seen = 0, filtered = 0, windowed = 0, late = 0;

    // The operator has been given filtered records again, this many times.
    ViewCounts without_retries(std::uint64_t tries) const {
        const std::uint64_t twice = tries < filtered ? tries : filtered;
        return {seen - twice, filtered - twice, windowed, late};
    }
};

// A row as the view's table is to have it: keys, aggregates, then computed columns, in plan order. `encoded_key` sorts
// like (window_start, keys...) and is the row's identity. Values are valid inside the call only.
using OnRow = std::function<Status(std::string_view encoded_key, const std::vector<store::Value>& row)>;
// The table is to have no row under this key; it may have none.
using OnGone = std::function<Status(std::string_view encoded_key)>;

class Operator : public Stateful, public InputWatermarks {
  public:
    InputWatermarks& watermarks(std::size_t) final { return *this; }

    // Late rows are appended to `late`. Append times never go back. Errors, after which nothing is counted or appended:
    // overloaded (of so many rows at once what expressions make of them is too much: feed fewer), corrupt (state
    // store).
    virtual Status process(const PartitionRows& rows, std::vector<LateRow>& late) = 0;
    // Once an entry of the log was fed whole or has moved a watermark, and never before: how it is cut into process()
    // must not show. Closes the sessions that are over, and the oldest windows while the view has more than its plan
    // allows; what comes for those later is late. Answers what it had too much of, else nothing. Errors: too_large (the
    // newest window alone has it: the view stops), corrupt, io.
    virtual Result<std::string> fit() = 0;

    // KEEP, as of a tick: windows that start before it take no more rows, and the table is to lose theirs once the rows
    // that are due are written. Of many groups only the oldest go (removed_groups_max).
    virtual void remove_before(std::int64_t start_ms) = 0;
    virtual std::int64_t removed_before_ms() const = 0;  // as far as it went since it was opened; INT64_MIN: nowhere
    virtual std::int64_t rows_from_ms() const = 0;       // with KEEP: earlier windows have no rows; INT64_MAX: none has
    // KEEP HISTORY: windows that start before `before_ms` take no more rows, and the table gets theirs from another
    // view. The first of those starts at `from_ms`; INT64_MAX: there is none. KEEP removes them from the next tick on,
    // so removed_before_ms() begins again. Not for sessions.
    virtual void adopt_windows(std::int64_t /*from_ms*/, std::int64_t /*before_ms*/) {}

    // For DELETE ... REBUILD, and not for sessions. Whether a window is open in all partitions, so that no record has
    // ever been late for it.
    virtual bool has_taken_all(std::int64_t /*window_start_ms*/) const { return false; }
    // Counts stored records once more, in the groups whose keys `is_wanted` accepts. Those must have been erased, and
    // their windows must have taken all records. It moves no watermark and no counter. Errors: as process().
    virtual Status recount(const PartitionRows&, const IsErased& /*is_wanted*/) { return {}; }
    virtual void end_recount() {}  // makes their rows due

    // The log came to this append time without a record of the stream (process() says its own). True: rows that EMIT
    // CHANGES EVERY held back became due.
    virtual bool on_append_time(std::int64_t append_ms) = 0;
    // The append time at which rows that are held back become due; INT64_MAX: none is.
    virtual std::int64_t rows_due_at_ms() const = 0;
    // Whatever EVERY holds back becomes due: a view that has caught up shows what it was made from.
    virtual void release_rows() = 0;

    // The rows that are due since the last call. A group may come twice, as EMIT FINAL made it and as it was corrected;
    // the later call holds. Mostly in the order of keys. An error of on_row or on_gone is passed on, and everything
    // stays due. Errors: corrupt, io.
    virtual Status take_dirty_rows(const OnRow& on_row, const OnGone& on_gone) = 0;
    virtual bool has_dirty_rows() const = 0;
    // Windows whose number of groups changed since the last call, or that have state no more (0 groups), in order. An
    // error of on_window is passed on, and what it was not told of is told again.
    virtual Status take_changed_windows(
        const std::function<Status(std::int64_t start_ms, std::uint64_t groups)>& on_window) = 0;
    // Forgets what the two above would say (replay below the rows' index).
    virtual void discard_dirty_rows() = 0;

    virtual std::size_t group_bytes() const = 0;  // of a group's numbers, in memory
    virtual ViewCounts counts() const = 0;
    virtual std::uint64_t open_groups() const = 0;
    virtual std::uint64_t distinct_values() const = 0;  // of open groups
    virtual std::uint64_t state_bytes() const = 0;      // of groups and values, in memory or not
    // Since the view's beginning, dropped ones too: without HAVING, FINAL and EVERY the number of the view's rows. Kept
    // in the state.
    virtual std::uint64_t groups_created() const = 0;
};

// Of a row's encoded key; nullopt: it is none.
std::optional<std::int64_t> row_window_start(std::string_view encoded_key);
// The keys of rows whose windows start before it are below this, all others are not.
std::string row_key_from(std::int64_t window_start_ms);

}  // namespace weir::stream

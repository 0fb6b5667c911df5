// The join of two streams on equal keys and event times within an interval. Deterministic, as an Operator is.
//
// An event is late if it is more than the lateness behind its partition's watermark, and takes no part. The result is
// the SQL join of all other events, in whichever order the two streams arrive. A pair is written when its second event
// arrives. An event is forgotten when the other side's least watermark is beyond its last possible partner plus the
// lateness; a LEFT JOIN then writes a left event that has had no partner.
// Owner: the apply thread.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "record/columns.h"
#include "record/schema.h"
#include "store/functions.h"
#include "stream/aggregation.h"
#include "stream/operator.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::stream {

constexpr std::size_t left_side = 0, right_side = 1;

struct IntervalJoinPlan {
    struct Side {
        record::Schema schema;    // with its partitions and its delay
        std::vector<Input> keys;  // as many on both sides. 1 equals 1.0, and NULL equals nothing
    };
    // Of the joined row.
    struct Column {
        std::size_t side = left_side;
        int column = -1;  // of that side, with the same type; -1: nobody reads it, and it is NULL
    };
    std::array<Side, 2> sides;
    std::int64_t lower_ms = 0, upper_ms = 0;  // the right event's time minus the left one's, both included
    bool is_left_join = false;
    std::int64_t lateness_ms = 0;
    record::Schema joined;
    std::vector<Column> columns;  // one for each of `joined`
    std::string condition_sql;    // the rest of ON, over `joined`; empty: none
    store::Semantics semantics = store::present_semantics;

    std::uint64_t partners_max = 10'000;  // that an event finds when it arrives, by key and time
    std::uint64_t partner_bytes_max = 16 * limits::mib;
    std::uint64_t waiting_max = limits::open_groups_max;  // events of both sides; end_entry() sees to these two
    std::uint64_t state_bytes_max = limits::view_state_bytes_max;
    // As in AggregationPlan.
    std::uint64_t cache_bytes = limits::views_cache_bytes;
    std::shared_ptr<SharedCache> shared_cache = {};
    StateDrafts* drafts = nullptr;
};

// Valid inside the call only.
struct JoinedRows {
    struct Left {
        PartitionNo partition = 0;
        std::string envelope;
    };
    const record::ColumnBatch* columns = nullptr;  // of the joined schema, with the left events' times
    std::span<const std::uint32_t> rows;           // never empty
    std::span<const Left> left;                    // one for each row of `columns`
};
using OnJoined = std::function<Status(const JoinedRows& joined)>;

struct JoinInput {
    std::size_t side = left_side;
    PartitionRows rows;
    // Appends what the caller wants back with each row of the left event rows.rows[i], such as its key and headers.
    std::function<void(std::size_t i, std::string& out)> write_envelope;
    // The event has too many partners, and takes no part. Called after the pairs of the events before it.
    std::function<Status(std::size_t i)> on_over_limit;
};

// seen = late + over_limit + those that took part
struct JoinCounts {
    std::uint64_t seen = 0, late = 0, over_limit = 0;
    std::uint64_t unmatched = 0;  // left events that were forgotten without a partner
};

// The watermarks of one stream in a join. The functions are those of Operator.
class JoinWatermarks {
  public:
    virtual ~JoinWatermarks() = default;
    virtual void raise_watermark(PartitionNo partition, std::int64_t watermark_ms) = 0;
    virtual void set_delay(std::int64_t delay_ms) = 0;
    virtual std::int64_t watermark_ms(PartitionNo partition) const = 0;
    virtual const std::vector<PartitionWatermark>& partitions() const = 0;
    virtual std::int64_t least_watermark_ms() const = 0;
    // The least watermark that lets the other side forget an event; INT64_MAX: none waits there.
    virtual std::int64_t next_close_ms() const = 0;

    // The right stream of a LEFT JOIN may never have had an event, and then IDLE AFTER has nothing to count from. An
    // anchor stands in for one: the left side's highest event time, at the append time when it was set.
    struct Anchor {
        std::int64_t event_time_ms = INT64_MIN, append_ms = INT64_MIN;  // INT64_MIN: not set yet
    };
    virtual Anchor* anchor() = 0;  // null: this side needs none, or no event waits for it
};

class IntervalJoin {
  public:
    // What the state store has under `prefix` is loaded. Errors: invalid_argument, forbidden, corrupt.
    static Result<std::unique_ptr<IntervalJoin>> open(IntervalJoinPlan plan, StateReader& state, std::string prefix);
    virtual ~IntervalJoin() = default;

    // Late rows are appended to `late`. Errors: corrupt, io, and those of the callbacks.
    virtual Status process(const JoinInput& input, std::vector<LateRow>& late, const OnJoined& on_joined) = 0;
    // As Operator::fit(). Forgets events, and writes the unmatched ones by (time, partition, offset). Above a limit it
    // forgets the oldest: their possible partners are late from then on. Answers what it had too much of, else nothing.
    virtual Result<std::string> end_entry(const OnJoined& on_joined) = 0;

    virtual JoinWatermarks& watermarks(std::size_t side) = 0;

    // As those of Operator.
    virtual Status collect_checkpoint(StateChanges& changes) = 0;
    virtual void checkpoint_done() = 0;
    virtual Status spill(StateDrafts& drafts) = 0;
    virtual std::uint64_t dirty_bytes() const = 0;

    virtual JoinCounts counts() const = 0;
    virtual std::uint64_t waiting() const = 0;  // events
};

}  // namespace weir::stream

// What all operators have in common: state that goes into checkpoints, and watermarks for each of their inputs.
// Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "store/value.h"
#include "stream/limit_use.h"
#include "stream/state_drafts.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

namespace weir::stream {

struct PartitionWatermark {
    bool any = false;  // a record was seen
    std::int64_t max_event_time_ms = INT64_MIN;
    std::int64_t raised_ms = INT64_MIN;  // the highest that raise_watermark() asked for; INT64_MIN: never
    // These two are only for since::watermarks_by_own_times.
    bool has_own_times = false;           // a record had a readable time
    std::int64_t arrived_ms = INT64_MIN;  // of the present entry, if it has a record without one. It is not stored
};

// The watermarks of one stream that an operator reads.
class InputWatermarks {
  public:
    virtual ~InputWatermarks() = default;

    // A watermark that the log moved without a record (a tick for a partition without one, FLUSH, idleness): it never
    // falls, and what is at or below the present one changes nothing.
    virtual void raise_watermark(PartitionNo partition, std::int64_t watermark_ms) = 0;

    // DELAY is another from here on. No watermark falls; a smaller DELAY raises them at once.
    virtual void set_delay(std::int64_t delay_ms) = 0;

    // Returns how far behind the highest event time FLUSH leaves the watermarks.
    virtual std::int64_t flush_lag_ms(std::int64_t delay_ms) const { return delay_ms; }

    virtual std::int64_t watermark_ms(PartitionNo partition) const = 0;  // INT64_MIN: none yet
    virtual const std::vector<PartitionWatermark>& partitions() const = 0;
    virtual std::int64_t least_watermark_ms() const = 0;  // over all partitions
    // The next least watermark that makes a window final, drops state or ends an event's wait; INT64_MAX: none would.
    virtual std::int64_t next_close_ms() const = 0;

    // The right stream of a LEFT JOIN may never have had an event, and then IDLE AFTER has nothing to count from. An
    // anchor stands in for one: the left side's highest event time, at the append time when it was set.
    struct Anchor {
        std::int64_t event_time_ms = INT64_MIN, append_ms = INT64_MIN;  // INT64_MIN: not set yet
    };
    virtual Anchor* anchor() { return nullptr; }  // null: this input needs none, or no event waits for it
};

// For DELETE. `row` has the values that the key consists of. Its other columns are NULL, or missing at its end.
using OnKey = std::function<Status(std::string_view key, const std::vector<store::Value>& row)>;
using IsErased = std::function<bool(std::string_view key)>;

class Stateful {
  public:
    virtual ~Stateful() = default;

    virtual InputWatermarks& watermarks(std::size_t input) = 0;
    // The least watermark of its last input at which the oldest result that it withholds comes out. INT64_MAX: it
    // withholds none. Errors: corrupt, io.
    virtual Result<std::int64_t> next_result_ms() { return INT64_MAX; }

    // What changed since the last checkpoint, as changes for the state store (dropped groups too). The changes count as
    // stored only when checkpoint_done() follows; until then their groups stay in memory, and the next collect says
    // them again. Between the two, process() goes on as usual. The rows must be taken, and be durable, before: a
    // restart from this checkpoint does not make them again. Errors: as of StateDrafts::add().
    virtual Status collect_checkpoint(StateChanges& changes) = 0;
    virtual void checkpoint_done() = 0;
    // The same of groups and values alone, at once and in between: they leave memory, and the next checkpoint takes
    // them from the drafts. `drafts`: what it was opened with. Errors: as of StateDrafts::add(); nothing is lost.
    virtual Status spill(StateDrafts& drafts) = 0;
    virtual std::uint64_t dirty_bytes() const = 0;  // state to write at the next checkpoint
    virtual LimitUse limit_use() const = 0;         // of the limit that it is nearest to

    // The keys that it has state of. Cost of both: all state. Errors: corrupt, io, disk_full.
    virtual Status list_keys(const OnKey&) { return {}; }
    // Forgets these keys, and says nothing about their rows. No rows may be due. `drafts`: what it was opened with.
    virtual Status erase(const IsErased&, StateDrafts& /*drafts*/) { return {}; }
};

}  // namespace weir::stream

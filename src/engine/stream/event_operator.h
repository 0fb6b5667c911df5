// What apply runs for a derived stream whose events wait: (state, events) -> (state, joined rows, late rows). A joined
// row is an event of the first input with what the operator adds to it. Deterministic, as an Operator is.
// Owner: the apply thread.
#pragma once

#include "base/limits.h"
#include "base/result.h"
#include "record/columns.h"
#include "stream/operator.h"
#include "stream/stateful.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

namespace weir::stream {

constexpr std::size_t left_side = 0, right_side = 1;

// Of the joined row.
struct JoinedColumn {
    std::size_t side = left_side;
    int column = -1;  // of that side, with the same type; -1: nobody reads it, and it is NULL
};

// What an operator may hold, and where.
struct StateBudget {
    std::uint64_t items_max = limits::open_groups_max;  // of waiting events, and of keys
    std::shared_ptr<SharedCache> shared_cache = {};     // null: its cache is its own
    StateDrafts* drafts = nullptr;                      // where it spills within an entry; null: nowhere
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

// seen = filtered + late + over_limit + those that took part
struct JoinCounts {
    std::uint64_t seen = 0, late = 0, over_limit = 0;
    std::uint64_t unmatched = 0;  // left events that were forgotten without a partner
    std::uint64_t filtered = 0;
};

class EventOperator : public Stateful {
  public:
    // Late rows are appended to `late`. Errors: corrupt, io, and those of the callbacks.
    virtual Status process(const JoinInput& input, std::vector<LateRow>& late, const OnJoined& on_joined) = 0;
    // As Operator::fit(). Ends the wait of events that the watermarks have passed, and of the oldest ones while there
    // are too many. Answers what it had too much of, else nothing.
    virtual Result<std::string> end_entry(const OnJoined& on_joined) = 0;
    // These events wait no more, and nothing comes of them. Cost: all that wait.
    using IsRemoved = std::function<bool(PartitionNo partition, std::int64_t offset)>;
    virtual Status forget_events(std::size_t side, const IsRemoved& is_removed) = 0;

    virtual JoinCounts counts() const = 0;
    virtual std::uint64_t waiting() const = 0;  // events
};

}  // namespace weir::stream

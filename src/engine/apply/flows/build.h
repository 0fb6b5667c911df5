// A flow that is made over events which are there already: read from journals and segments in the log's order, beside
// the entries that go on coming in, until the entry "view live".
//
// The journals of its streams and tables are merged by index, and each index goes through the same step as a live
// entry (flows.h). So the flow comes out as if it had been there from the start. The cursor is the last index that was
// fed whole; it stands in the checkpoint with the flow's state, so a restart goes on from there.
#pragma once

#include "apply/detail/state.h"
#include "apply/flows/flows.h"
#include "durable/stored_events.h"
#include "flow/ticks.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace weir::apply {

class Applier::Build {
  public:
    // `view` is linked to its inputs.
    Build(Applier& applier, View& view, LogIndex cursor);

    LogIndex cursor() const { return cursor_; }

    // Feeds whole indexes, one at least, until the monotonic clock says `until_us` or everything up to the journals'
    // last flush is fed. True: nothing is left. Errors as PartitionReader, JournalReader and Flows::step().
    // It leaves the indexes from `before` on for a later call.
    Result<bool> feed(std::int64_t until_us, LogIndex before = no_more_records);
    // Records that the last feed() fed.
    std::uint64_t just_fed() const { return fed_ - fed_before_; }
    // Records of its streams that are still to be fed.
    std::uint64_t left() const;
    // Fewer than two records were fed for each that came in since the first feed(): who goes on whenever this is so
    // comes to the end after twice as many as were left then. Once it has caught up: more is left than was to be.
    bool is_behind() const;
    // The entry "view live" is due, and may stand behind many others; `left_max` records may be left when it comes.
    void caught_up(std::uint64_t left_max) { left_max_ = left_max; }
    bool has_caught_up() const { return left_max_.has_value(); }
    double progress() const;  // 0..1

  private:
    struct Input {
        Stream* stream = nullptr;
        JournalWalk journal;
        Arrivals arrivals;                 // as of the cursor
        std::vector<std::int64_t> fed_to;  // by partition: the offset behind the last record fed
    };
    Status count(Input& input, const log::JournalRecord& record);
    Status feed_index(LogIndex index);

    Applier& applier_;
    View& view_;
    LogIndex cursor_;
    bool looked_back_ = false;
    std::vector<Input> inputs_;  // those of the view, then its tables
    StoredBatches batches_;
    std::shared_ptr<query::ColumnBatches> files_;
    std::uint64_t fed_ = 0;
    std::uint64_t fed_before_ = 0;                                 // the last feed()
    std::uint64_t fed_at_first_ = 0, left_at_first_ = UINT64_MAX;  // by the first feed()
    std::optional<std::uint64_t> left_max_;                        // caught_up()
};

}  // namespace weir::apply

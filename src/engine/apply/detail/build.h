// A view that is made over events which are there already: read from journal and segments in the log's order, beside
// the entries that go on coming in, until the entry "view live".
//
// The journal's order is the log's: batches of all partitions, ticks and flushes as they were applied, so the view
// comes out as if it had been there from the start. The cursor is the last index that was fed whole; it stands in the
// checkpoint with the operator's state, so a restart goes on from there.
#pragma once

#include "apply/applier.h"
#include "apply/detail/state.h"
#include "apply/detail/ticks.h"
#include "log/journal.h"
#include "log/partition.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

namespace weir::apply {

class Applier::Build {
  public:
    Build(LogIndex cursor, std::size_t partitions) : cursor_(cursor), fed_to_(partitions, 0), readers_(partitions) {
        arrivals_.last_ms.assign(partitions, INT64_MIN);
    }

    LogIndex cursor() const { return cursor_; }

    // Feeds whole indexes, one at least, until the monotonic clock says `until_us` or everything up to the journal's
    // last flush is fed. True: nothing is left. Errors as PartitionReader, JournalReader and Applier::feed_view.
    Result<bool> feed(Applier& applier, View& view, Stream& stream, std::int64_t until_us);
    // Records that the last feed() fed.
    std::uint64_t just_fed() const { return fed_ - fed_before_; }
    // Records of the stream that are still to be fed.
    std::uint64_t left(const Stream& stream) const;
    // Fewer than two records were fed for each that came in since the first feed(): who goes on whenever this is so
    // comes to the end after twice as many as were left then. Once it has caught up: more is left than was to be.
    bool is_behind(const Stream& stream) const;
    // The entry "view live" is due, and may stand behind many others; `left_max` records may be left when it comes.
    void caught_up(std::uint64_t left_max) { left_max_ = left_max; }
    bool has_caught_up() const { return left_max_.has_value(); }
    // 0..1
    double progress(const Stream& stream) const;

  private:
    Status look_back(Applier& applier, const Stream& stream);
    Status feed_record(Applier& applier, View& view, Stream& stream, const log::JournalRecord& record);
    Status feed_batch(Applier& applier, View& view, Stream& stream, const log::JournalBatch& batch,
                      std::int64_t append_ms);
    Result<std::string_view> batch_at(Applier& applier, const Stream& stream, PartitionNo partition,
                                      std::int64_t base_offset);

    // Of the log that a reader keeps in memory. All together: 16 MiB.
    std::size_t block_bytes() const { return std::min(limits::mib, 16 * limits::mib / readers_.size()); }

    LogIndex cursor_;
    bool looked_back_ = false;
    Arrivals arrivals_;                 // as of the cursor
    std::vector<std::int64_t> fed_to_;  // by partition: the offset behind the last record fed
    std::unique_ptr<log::JournalReader> journal_;
    std::optional<log::JournalRecord> next_;  // read and not fed
    std::vector<std::unique_ptr<log::PartitionReader>> readers_;
    std::uint64_t fed_ = 0;
    std::uint64_t fed_before_ = 0;                                 // the last feed()
    std::uint64_t fed_at_first_ = 0, left_at_first_ = UINT64_MAX;  // by the first feed()
    std::optional<std::uint64_t> left_max_;                        // caught_up()
    record::ColumnBatch columns_;
    std::vector<std::uint32_t> rows_;
};

}  // namespace weir::apply

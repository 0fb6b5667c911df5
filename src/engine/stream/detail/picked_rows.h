// Which rows of a batch a view takes, and the windows that each falls in. Private to stream/. Owner: the apply thread.
#pragma once

#include "base/result.h"
#include "record/columns.h"
#include "store/expression.h"
#include "stream/aggregation.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/time.h"
#include "stream/detail/watermarks.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

namespace weir::stream::detail {

// What is asked of the rows beside their windows.
struct PickedWants {
    bool positions = false;  // event times and offsets
    bool second = false;     // whether a row came after its partition's watermark had passed its window's end
};

// Of one batch; reused, so that its memory is kept.
class PickedRows {
  public:
    // `where`: null takes every row.
    PickedRows(Windows windows, std::int64_t lateness_ms, std::unique_ptr<store::Expression> where, PickedWants wants)
        : windows_(std::move(windows)), lateness_ms_(lateness_ms), where_(std::move(where)), wants_(wants) {}

    // WHERE, then the test for lateness, record by record. Changes the copies that it is given; `late` is appended to.
    // Errors: io.
    Status pick(const PartitionRows& rows, const Watermarks& watermarks, PartitionWatermark& watermark,
                ViewCounts& counts, std::vector<LateRow>& late);

    // WHERE alone, for records that were not late when they came. Errors: io.
    Status pick_again(const PartitionRows& input);
    // Drops the picked rows whose numbers fail the test.
    void keep_if(const std::function<bool(std::size_t)>& is_kept);

    // Row i of `out` belongs to rows[i]. A record is evaluated once, however many windows it has. Errors: as
    // Expression::evaluate().
    Status evaluate(store::Expression& expression, const record::ColumnBatch& batch, store::Evaluated& out);

    // The watermark from which on a window takes no more rows and its state is dropped.
    std::int64_t closes_at(std::int64_t window_start_ms) const {
        return closes_at({window_start_ms, windows_.end_ms(window_start_ms)});
    }

    // The rows, once their groups are known.
    GroupedRows grouped(const PartitionRows& input, std::span<const std::uint32_t> groups,
                        std::span<std::uint64_t* const> accumulators, const store::Evaluated& evaluated) const {
        const auto partition = static_cast<std::uint32_t>(input.partition);
        return {input.columns, rows,         groups,   accumulators, &evaluated,
                partition,     input.rank(), times_ms, offsets,      second};
    }

    std::size_t size() const { return rows.size(); }

    std::int64_t closed_before_ms = INT64_MIN;  // windows that start before it are closed, whatever the watermark

    std::vector<std::uint32_t> rows;  // once for each window that takes it
    std::vector<std::int64_t> starts_ms;
    std::vector<std::int64_t> times_ms, offsets;
    std::vector<std::uint8_t> second;

  private:
    std::int64_t closes_at(const WindowBounds& window) const {
        return window.start_ms < closed_before_ms ? INT64_MIN : saturating_add(window.end_ms, lateness_ms_);
    }

    // `some`: the rows that were evaluated, which are some of the last input, in its order.
    void list_failures(const store::Evaluated& evaluated, std::span<const std::uint32_t> some) const;

    PartitionRows input_;  // of the last pick()
    Windows windows_;
    std::int64_t lateness_ms_;
    Pane pane_;                           // of the last record
    std::vector<std::uint32_t> records_;  // `rows`, each once
    std::unique_ptr<store::Expression> where_;
    PickedWants wants_;
    store::Evaluated passes_;
};

}  // namespace weir::stream::detail

// The results of window functions over sorted rows (windows.h). A call reads ahead and behind through cursors that each
// hold one block, so its memory does not depend on the size of a partition. Both ends of a frame only move forwards,
// so each row enters and leaves an aggregate once.
#include "query/scan/frame_aggregate.h"
#include "query/scan/windows.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

namespace weir::query {
namespace {

using CallKind = sql::PushedScan::WindowCall::Kind;
using FrameUnit = sql::PushedScan::WindowCall::Frame::Unit;

// After an error it sets `status` and reads NULLs, which keeps checks out of the loops over rows.
class ColumnCursor {
  public:
    ColumnCursor(const SourceRows& rows, std::size_t column, const store::Reader& reader, Status& status)
        : rows_(rows), column_(column), reader_(reader), status_(status) {}

    bool has_column() const { return column_ != sql::PushedScan::none; }
    Code code(std::size_t row) {
        if (row - start_ >= values_.codes.size()) load(rows_.block_of(row));
        return values_.codes[row - start_];
    }
    store::Value at(std::size_t row) { return values_.entry(code(row)); }  // valid until the next call

  private:
    [[gnu::noinline]] void load(std::size_t block) {
        start_ = rows_.start_of(block);
        if (status_) status_ = reader_.may_go_on();
        Result<Vector> read = status_ && has_column() ? rows_.read(block, column_) : Result<Vector>(Vector());
        if (!read) status_ = read.error();
        values_ = read ? std::move(read).value() : Vector();
        values_.codes.resize(rows_.start_of(block + 1) - start_);
    }

    const SourceRows& rows_;
    const std::size_t column_;
    const store::Reader& reader_;
    Status& status_;
    std::size_t start_ = 0;
    Vector values_;
};

// The current row, and where its partition and its peers are. All ends are exclusive.
struct RowPlace {
    std::size_t row = 0;
    std::size_t start = 0, end = 0;
    std::size_t peers_start = 0, peers_end = 0, dense_rank = 0;
};

// Follows the start or the end of a frame through the rows.
class FrameEdge {
  public:
    FrameEdge(const BoundCall& bound, bool is_end, ColumnCursor cursor)
        : unit_(bound.call->frame.unit),
          distance_(is_end ? bound.call->frame.end : bound.call->frame.start),
          is_unbounded_(std::isinf(distance_)),
          steps_(is_unbounded_ ? 0 : static_cast<std::int64_t>(distance_)),
          is_end_(is_end),
          key_(bound.key),
          cursor_(std::move(cursor)) {}

    static std::size_t column_for(const BoundCall& bound) {
        return bound.call->frame.unit == FrameUnit::range ? bound.key.term : boundary_column;
    }
    bool needs_peers() const { return unit_ != FrameUnit::rows && !is_unbounded_; }

    // It must be called for each row in turn.
    std::size_t at(const RowPlace& place) {
        if (is_unbounded_) return distance_ < 0 ? place.start : place.end;
        if (unit_ == FrameUnit::rows)
            return static_cast<std::size_t>(std::clamp(moved(place.row), static_cast<std::int64_t>(place.start),
                                                       static_cast<std::int64_t>(place.end)));
        if (place.row == place.start) {
            row_ = place.start;
            dense_rank_ = 1;
        }
        if (place.row != place.peers_start) return row_;
        if (distance_ == 0) return row_ = is_end_ ? place.peers_end : place.peers_start;
        unit_ == FrameUnit::groups ? pass_groups(place) : pass_range(place);
        return row_;
    }

  private:
    std::int64_t moved(std::size_t from) const { return static_cast<std::int64_t>(from) + steps_ + (is_end_ ? 1 : 0); }

    void pass_groups(const RowPlace& place) {
        while (row_ < place.end && dense_rank_ < moved(place.dense_rank))
            if (++row_ < place.end && cursor_.code(row_) != 0) ++dense_rank_;
    }

    // Moves a numeric key by the frame's distance, in the direction of the sort order.
    store::Value moved_key(const store::Value& key) const {
        if (!key.is_number()) return key;
        const std::int64_t steps = key_.is_descending ? -std::abs(steps_) : std::abs(steps_);
        std::int64_t whole = 0;
        if (key.type == store::ValueType::integer && static_cast<double>(steps_) == distance_ &&
            !__builtin_add_overflow(key.integer, steps, &whole))
            return store::Value::of(whole);
        return store::Value::of(key.as_double() + (key_.is_descending ? -std::abs(distance_) : std::abs(distance_)));
    }

    // The distance is added to the key that comes first, so that REALs round as in SQLite, which runs small streams.
    // Rounding never moves PRECEDING starts or FOLLOWING ends past a peer. If the current row's key is not a number,
    // only its peers are in range.
    void pass_range(const RowPlace& place) {
        const store::Value own = (own_key_ ? *own_key_ : own_key_.emplace(cursor_)).at(place.row);
        const int least = is_end_ ? 1 : 0;
        if (!own.is_number()) {
            row_ = is_end_ ? place.peers_end : place.peers_start;
        } else if (distance_ < 0) {
            const std::size_t last = is_end_ ? place.end : place.peers_start;
            while (row_ < last && order_by_key(key_, moved_key(cursor_.at(row_)), own) < least)
                ++row_;
        } else {
            const store::Value limit = moved_key(own);
            if (is_end_) row_ = std::max(row_, place.peers_end);
            while (row_ < place.end && order_by_key(key_, cursor_.at(row_), limit) < least)
                ++row_;
        }
    }

    const FrameUnit unit_;
    const double distance_;
    const bool is_unbounded_;
    const std::int64_t steps_;
    const bool is_end_;
    const sql::PushedScan::SortKey key_;
    ColumnCursor cursor_;                  // at the edge
    std::optional<ColumnCursor> own_key_;  // at the current row
    std::size_t row_ = 0;
    std::int64_t dense_rank_ = 0;  // of `row_`
};

// The first tiles each get one of the rows that are left over.
std::size_t tile_of(std::size_t place, std::size_t rows, std::size_t tiles) {
    const std::size_t size = rows / tiles, larger = rows % tiles, in_larger = larger * (size + 1);
    return 1 + (place < in_larger ? place / (size + 1) : larger + (place - in_larger) / size);
}

// Computes one call for the rows of one lane.
class CallRun {
  public:
    CallRun(const SourceRows& rows, const BoundCall& bound, std::size_t first_row, const SourceBudget& budget)
        : call_(*bound.call),
          count_(bound.count),
          rows_(rows.rows()),
          candidate_bytes_max_(budget.context.block_bytes_max / budget.width(rows.largest_bytes())),
          reader_(*budget.context.reader),
          partitions_(cursor(rows, boundary_column)),
          peers_(partitions_),
          fallbacks_(cursor(rows, call_.fallback)),
          front_{cursor(rows, call_.value), cursor(rows, call_.filter)},
          back_(front_),
          frame_start_(bound, false, cursor(rows, FrameEdge::column_for(bound))),
          frame_end_(bound, true, cursor(rows, FrameEdge::column_for(bound))),
          place_{first_row},
          aggregate_(call_) {}

    // Returns the packed results of the next rows, up to `end`.
    Result<std::string> advance_to(std::size_t end) {
        VectorBuilder out(end - place_.row);
        const bool needs_peers = frame_start_.needs_peers() || frame_end_.needs_peers() ||
                                 (call_.kind >= CallKind::rank && call_.kind <= CallKind::cume_dist);
        for (shown_ = sql::PushedScan::none; place_.row < end && status_; ++place_.row) {
            if (place_.row >= place_.end) begin_partition();
            if (needs_peers && place_.row >= place_.peers_end) {
                place_.peers_start = place_.row;
                place_.peers_end = next_boundary(peers_, begins_peers);
                ++place_.dense_rank;
            }
            add_result(out);
            if (out.vector().bytes.size() > block_text_bytes_max)
                return Error{Errc::unsupported, "the results of a window function are too long"};
        }
        if (!status_) return status_.error();
        return pack_vector(out.vector());
    }

  private:
    // Reads the rows that enter the aggregate, or those that leave it.
    struct Arguments {
        ColumnCursor values, filter;
        std::size_t row = 0;  // the next one

        // NULL: the row does not count.
        store::Value take() {
            const std::size_t taken = row++;
            if (filter.has_column() && filter.code(taken) == 0) return store::Value::null();
            return values.has_column() ? values.at(taken) : store::Value::of(std::int64_t{1});
        }
    };

    ColumnCursor cursor(const SourceRows& rows, std::size_t column) { return {rows, column, reader_, status_}; }
    void fail(const char* why) {
        if (status_) status_ = Error{Errc::unsupported, why};
    }

    std::size_t next_boundary(ColumnCursor& boundaries, Code least) const {
        std::size_t row = place_.row + 1;
        while (row < rows_ && boundaries.code(row) < least)
            ++row;
        return row;
    }
    void begin_partition() {
        place_.start = place_.row;
        place_.end = next_boundary(partitions_, begins_partition);
        place_.dense_rank = 0;
        shown_ = sql::PushedScan::none;
    }

    void add_result(VectorBuilder& out) {
        const auto number = [&out](std::size_t n) { out.add_integer(static_cast<std::int64_t>(n)); };
        const auto share = [&out](std::size_t part, std::size_t all) {
            out.add(store::Value::of(all == 0 ? 0.0 : static_cast<double>(part) / static_cast<double>(all)));
        };
        const std::size_t row = place_.row, before = row - place_.start;
        switch (call_.kind) {
            case CallKind::row_number:
                return number(before + 1);
            case CallKind::rank:
                return number(place_.peers_start - place_.start + 1);
            case CallKind::dense_rank:
                return number(place_.dense_rank);
            case CallKind::percent_rank:
                return share(place_.peers_start - place_.start, place_.end - place_.start - 1);
            case CallKind::cume_dist:
                return share(place_.peers_end - place_.start, place_.end - place_.start);
            case CallKind::ntile:
                return number(tile_of(before, place_.end - place_.start, count_));
            case CallKind::lag:
                return out.add(count_ <= before ? front_.values.at(row - count_) : fallbacks_.at(row));
            case CallKind::lead:
                return out.add(count_ < place_.end - row ? front_.values.at(row + count_) : fallbacks_.at(row));
            case CallKind::first_value:
            case CallKind::last_value:
                return add_picked(frame_start_.at(place_), frame_end_.at(place_), out);
            default:
                return add_aggregate(frame_start_.at(place_), frame_end_.at(place_), out);
        }
    }

    void add_picked(std::size_t start, std::size_t end, VectorBuilder& out) {
        const std::size_t row = start >= end ? rows_ : call_.kind == CallKind::first_value ? start : end - 1;
        if (std::exchange(shown_, row) == row) return out.repeat();
        out.add(row == rows_ ? store::Value::null() : front_.values.at(row));
    }

    void add_aggregate(std::size_t start, std::size_t end, VectorBuilder& out) {
        bool has_changed = std::exchange(shown_, place_.row) == sql::PushedScan::none;
        if (start >= front_.row) {
            if (aggregate_.clear()) has_changed = true;
            front_.row = back_.row = start;
        }
        if (aggregate_.is_extreme()) {
            if (aggregate_.drop_before(start)) has_changed = true;
        } else {
            while (back_.row < start)
                if (aggregate_.remove(back_.take())) has_changed = true;
        }
        while (front_.row < end) {
            const std::size_t row = front_.row;
            if (aggregate_.add(row, front_.take())) has_changed = true;
            if (aggregate_.candidate_bytes() > candidate_bytes_max_) return fail("a frame does not fit in memory");
        }
        if (!has_changed) return out.repeat();
        if (!aggregate_.show(out)) fail("numeric overflow");
    }

    const sql::PushedScan::WindowCall& call_;
    const std::size_t count_, rows_, candidate_bytes_max_;
    const store::Reader& reader_;
    Status status_;
    ColumnCursor partitions_, peers_, fallbacks_;
    Arguments front_, back_;  // `aggregate_` has the rows between them
    FrameEdge frame_start_, frame_end_;
    RowPlace place_;
    std::size_t shown_ = 0;  // the row that the last result came from. none: that result cannot be repeated
    FrameAggregate aggregate_;
};

struct CallTask {
    const BoundCall* bound = nullptr;
    WindowLane lane;  // what is left of it
    std::unique_ptr<CallRun> run = {};
    std::string results = {};
};

}  // namespace

// In each round, every running task computes one block.
Status add_window_results(SourceRows& rows, const std::vector<BoundCall>& calls, const std::vector<WindowLane>& lanes,
                          const SourceBudget& budget) {
    std::vector<CallTask> tasks;
    for (const BoundCall& call : calls)
        for (const WindowLane& lane : lanes)
            tasks.push_back({&call, lane});
    const auto compute = [&](std::size_t i) -> Status {
        CallTask& task = tasks[i];
        if (!task.run) {
            task.run = std::make_unique<CallRun>(rows, *task.bound, task.lane.lead_in, budget);
            (void)TRY(task.run->advance_to(rows.start_of(task.lane.first_block)));
        }
        task.results = TRY(task.run->advance_to(rows.start_of(task.lane.first_block + 1)));
        return {};
    };
    const auto keep = [&](std::size_t i) {
        return rows.set(tasks[i].lane.first_block++, tasks[i].bound->column, std::move(tasks[i].results));
    };
    while (!tasks.empty()) {
        std::erase_if(tasks, [](const CallTask& task) { return task.lane.first_block == task.lane.end_block; });
        const std::size_t running = std::min(tasks.size(), budget.width(rows.largest_bytes()));
        TRY(budget.for_each(running, rows.largest_bytes(), compute, keep));
    }
    return {};
}

}  // namespace weir::query

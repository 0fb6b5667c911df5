// The results of window functions over sorted rows (windows.h). A call reads ahead and behind through cursors that each
// hold one block, so its memory does not depend on the size of a partition.
#include "query/row_source.h"
#include "query/scan/windows.h"
#include "record/exact_number.h"
#include "store/exact_sum.h"
#include "store/native_functions.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace weir::query {
namespace {

using CallKind = sql::PushedScan::WindowCall::Kind;
using FrameEnd = sql::PushedScan::WindowCall::End;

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

// The aggregate of a frame that only grows. It computes what store/aggregate_functions.cc does.
class FrameAggregate {
  public:
    // `value` is not NULL. False: the result stays the same.
    bool add(CallKind kind, const store::Value& value) {
        ++count_;
        if (kind == CallKind::min || kind == CallKind::max) {
            if (count_ > 1 && store::order_of(value, borrow(kept_)) * (kind == CallKind::min ? 1 : -1) >= 0)
                return false;
            kept_ = own(value);
        } else if (kind == CallKind::exact_sum || kind == CallKind::exact_avg) {
            (decimals_ ? *decimals_ : decimals_.emplace()).add(value.text);
        } else if (value.type == store::ValueType::real) {
            reals_.add(value.real);
            has_reals_ = true;
        } else {
            whole_ += value.integer;
        }
        return true;
    }

    // False: it overflows.
    bool show(CallKind kind, VectorBuilder& out) const {
        if (kind == CallKind::count) {
            out.add_integer(count_);
        } else if (kind == CallKind::min || kind == CallKind::max || (count_ == 0 && kind != CallKind::total)) {
            out.add(borrow(kept_));
        } else if (decimals_) {
            const auto held = kind == CallKind::exact_avg ? decimals_->mean(count_) : decimals_->total();
            out.add(held ? store::Value::of(std::string_view(*held)) : store::Value::null());
            return held.has_value();
        } else if (kind == CallKind::sum && !has_reals_) {
            out.add_integer(static_cast<std::int64_t>(whole_));
            return whole_ == static_cast<std::int64_t>(whole_);
        } else {
            const double real = reals_.read(whole_, kind == CallKind::avg ? static_cast<std::uint64_t>(count_) : 1);
            out.add(std::isnan(real) ? store::Value::null() : store::Value::of(real));
        }
        return true;
    }

  private:
    store::int128 whole_ = 0;
    std::int64_t count_ = 0;
    bool has_reals_ = false;
    store::ExactSum reals_;
    std::optional<record::DecimalSum> decimals_;
    OwnedValue kept_;  // the first of the least or greatest values
};

// The first tiles each get one of the rows that are left over.
std::size_t tile_of(std::size_t place, std::size_t rows, std::size_t tiles) {
    const std::size_t size = rows / tiles, larger = rows % tiles, in_larger = larger * (size + 1);
    return 1 + (place < in_larger ? place / (size + 1) : larger + (place - in_larger) / size);
}

// Computes one call for the rows of one lane.
class CallRun {
  public:
    CallRun(const SourceRows& rows, const BoundCall& bound, std::size_t first_row, const store::Reader& reader)
        : call_(*bound.call),
          count_(bound.count),
          rows_(rows.rows()),
          partitions_(rows, boundary_column, reader, status_),
          peers_(rows, boundary_column, reader, status_),
          values_(rows, call_.value, reader, status_),
          fallbacks_(rows, call_.fallback, reader, status_),
          filter_(rows, call_.filter, reader, status_),
          row_(first_row) {}

    // Returns the packed results of the next rows, up to `end`.
    Result<std::string> advance_to(std::size_t end) {
        VectorBuilder out(end - row_);
        const bool needs_peers =
            call_.frame_end == FrameEnd::peers || (call_.kind >= CallKind::rank && call_.kind <= CallKind::cume_dist);
        for (shown_ = sql::PushedScan::none; row_ < end; ++row_) {
            if (row_ >= end_) begin_partition();
            if (needs_peers && row_ >= peers_end_) {
                peers_start_ = row_;
                peers_end_ = next_boundary(peers_, begins_peers);
                ++dense_rank_;
            }
            add_result(out);
            if (out.vector().bytes.size() > block_text_bytes_max)
                return Error{Errc::unsupported, "the results of a window function are too long"};
        }
        if (!status_) return status_.error();
        return pack_vector(out.vector());
    }

  private:
    std::size_t next_boundary(ColumnCursor& boundaries, Code least) const {
        std::size_t row = row_ + 1;
        while (row < rows_ && boundaries.code(row) < least)
            ++row;
        return row;
    }
    void begin_partition() {
        start_ = aggregated_ = row_;
        end_ = next_boundary(partitions_, begins_partition);
        dense_rank_ = 0;
        shown_ = sql::PushedScan::none;
        if (call_.kind >= CallKind::count) aggregate_ = {};
    }
    std::size_t frame_end() const {
        return call_.frame_end == FrameEnd::row ? row_ + 1 : call_.frame_end == FrameEnd::peers ? peers_end_ : end_;
    }

    void add_result(VectorBuilder& out) {
        const auto number = [&out](std::size_t n) { out.add_integer(static_cast<std::int64_t>(n)); };
        const auto share = [&out](std::size_t part, std::size_t all) {
            out.add(store::Value::of(all == 0 ? 0.0 : static_cast<double>(part) / static_cast<double>(all)));
        };
        const auto pick = [&](std::size_t row) {
            return std::exchange(shown_, row) == row ? out.repeat() : out.add(values_.at(row));
        };
        switch (call_.kind) {
            case CallKind::row_number:
                return number(row_ - start_ + 1);
            case CallKind::rank:
                return number(peers_start_ - start_ + 1);
            case CallKind::dense_rank:
                return number(dense_rank_);
            case CallKind::percent_rank:
                return share(peers_start_ - start_, end_ - start_ - 1);
            case CallKind::cume_dist:
                return share(peers_end_ - start_, end_ - start_);
            case CallKind::ntile:
                return number(tile_of(row_ - start_, end_ - start_, count_));
            case CallKind::lag:
                return out.add(count_ <= row_ - start_ ? values_.at(row_ - count_) : fallbacks_.at(row_));
            case CallKind::lead:
                return out.add(count_ < end_ - row_ ? values_.at(row_ + count_) : fallbacks_.at(row_));
            case CallKind::first_value:
                return pick(start_);
            case CallKind::last_value:
                return pick(frame_end() - 1);
            default:
                return add_aggregate(out);
        }
    }

    void add_aggregate(VectorBuilder& out) {
        bool has_changed = std::exchange(shown_, row_) == sql::PushedScan::none;
        for (const std::size_t end = frame_end(); aggregated_ < end; ++aggregated_) {
            if (filter_.has_column() && filter_.code(aggregated_) == 0) continue;
            const store::Value value =
                values_.has_column() ? values_.at(aggregated_) : store::Value::of(std::int64_t{1});
            if (value.type != store::ValueType::null && aggregate_.add(call_.kind, value)) has_changed = true;
        }
        if (!has_changed) return out.repeat();
        if (!aggregate_.show(call_.kind, out) && status_) status_ = Error{Errc::unsupported, "numeric overflow"};
    }

    const sql::PushedScan::WindowCall& call_;
    const std::size_t count_, rows_;
    Status status_;
    ColumnCursor partitions_, peers_, values_, fallbacks_, filter_;
    std::size_t row_;
    std::size_t start_ = 0, end_ = 0;  // of its partition
    std::size_t peers_start_ = 0, peers_end_ = 0, dense_rank_ = 0;
    std::size_t shown_ = 0;       // the row that the last result came from. none: that result cannot be repeated
    std::size_t aggregated_ = 0;  // the first row that `aggregate_` lacks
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
            task.run = std::make_unique<CallRun>(rows, *task.bound, task.lane.lead_in, *budget.context.reader);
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

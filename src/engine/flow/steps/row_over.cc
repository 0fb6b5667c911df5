// The step `over` of a row view: window functions.
//
// A change only stores its row and marks the partition. At the end of the entry each marked partition is computed
// again, once, and the rows that differ are passed on. A build leaves that until it is live.
// An oversized partition has NULL for all calls. Its changes are passed on at once, so nothing reads all its rows
// again.
//
//   key                      name                    value
//   step | 'r' | partition   order | the row's key   an OverRow
//   step | 'd'               a marked partition      none
#include "base/reason.h"
#include "base/wire.h"
#include "flow/row_flow.h"
#include "stream/row_key.h"

#include <algorithm>
#include <cmath>
#include <compare>
#include <span>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t partition_rows_max = 100'000;

struct OverRow {
    std::string_view key = {}, row = {};
    std::string_view earlier_row = {};  // as it was last passed on, if it has changed since
    std::string_view results = {};      // that were passed on with it; empty: it has not been

    static OverRow of(std::string_view stored) {
        WireReader in(stored);
        return {in.bytes(), in.bytes(), in.bytes(), in.take(in.left())};
    }
    std::string stored() const {
        std::string bytes;
        for (const std::string_view part : {key, row, earlier_row})
            WireWriter(bytes).bytes(part);
        return bytes.append(results);
    }
    std::string shown() const {
        return results.empty() ? "" : concat(earlier_row.empty() ? row : earlier_row, results);
    }
};

OversizedGroups::Place place_of_partition(const sql::RowStep& step, std::string_view prefix,
                                          std::string_view partition) {
    return {prefix, step.schema.columns.size(), partition};
}

std::string null_results(const sql::RowStep& step) {
    std::string results;
    for (std::size_t call = 0; call < step.calls.size(); ++call)
        append_row_value(results, {});
    return results;
}

bool is_measurable(const store::Value& value) {
    return value.type == store::ValueType::integer || value.type == store::ValueType::real;
}

// Compares a + distance with b, as SQLite does for a frame: exactly if all three are whole, and otherwise as doubles.
std::partial_ordering compare_moved(const store::Value& a, double distance, const store::Value& b) {
    const store::Value by = whole_if_possible(store::Value::of(distance));
    const auto is_whole = [](const store::Value& value) { return value.type == store::ValueType::integer; };
    if (is_whole(a) && is_whole(by) && is_whole(b)) return __int128_t{a.integer} + by.integer <=> __int128_t{b.integer};
    const auto real = [&](const store::Value& value) {
        return is_whole(value) ? static_cast<double>(value.integer) : value.real;
    };
    return real(a) + distance <=> real(b);
}

// Computes the calls for the rows of one partition.
class PartitionResults {
  public:
    PartitionResults(const sql::RowStep& step, const StateItems& items) : step_(step), results_(items.size()) {
        std::string_view order;
        for (const auto& [name, value] : items) {
            const OverRow one = OverRow::of(value);
            const std::string_view own = std::string_view(name).substr(0, name.size() - one.key.size());
            if (rows_.empty() || own != order) first_peers_.push_back(rows_.size());
            order = own;
            peers_of_.push_back(first_peers_.size() - 1);
            rows_.push_back(one.row);
        }
        first_peers_.push_back(rows_.size());
    }

    // Aggregates keep their values behind `prefix` meanwhile.
    Result<std::vector<std::string>> compute(stream::Timeline& state, const std::string& prefix) {
        for (const sql::RowWindowCall& call : step_.calls) {
            if (call.measured) TRY(measure(*call.measured));
            const auto frame = [&](std::size_t row) { return frame_of(call, row); };
            if (call.function == sql::RowWindowCall::Function::aggregate) {
                TRY(aggregate_frames(call, prefix, state, rows_, frame,
                                     [this](std::size_t row, std::string_view value) { return add(row, value); }));
                continue;
            }
            for (std::size_t row = 0; row < rows_.size(); ++row) {
                std::string value;
                append_row_value(value, TRY(value_of(call, row)));
                TRY(add(row, value));
            }
        }
        return std::move(results_);
    }

  private:
    Status add(std::size_t row, std::string_view value) {
        results_[row] += value;
        bytes_ += value.size();
        if (bytes_ <= partition_bytes_max) return {};
        return Error{Errc::too_large, "its window functions give more than 64 MiB for one partition"};
    }

    // The order keeps the rows with numbers together.
    Status measure(std::size_t column) {
        measures_.clear();
        measured_ = {rows_.size(), 0};
        for (std::size_t row = 0; row < rows_.size(); ++row) {
            if (!is_measurable(measures_.emplace_back(TRY(cell(row, column))))) continue;
            measured_ = {std::min(measured_.begin, row), row + 1};
        }
        return {};
    }

    // Returns the first row that lies more than the distance after this one, or with `is_start` at least so far.
    std::size_t row_at(std::size_t row, double distance, bool is_start) const {
        const bool is_descending = step_.order[0].is_descending;
        const double by = is_descending ? -std::abs(distance) : std::abs(distance);
        const auto is_before = [&](const store::Value& other) {
            // SQLite moves the one that comes first in the order, which matters for the rounding of REALs.
            const std::partial_ordering limit = distance < 0 ? 0 <=> compare_moved(other, by, measures_[row])
                                                             : compare_moved(measures_[row], by, other);
            return std::is_eq(limit) ? !is_start : std::is_gt(limit) != is_descending;
        };
        const std::span<const store::Value> numbers =
            std::span(measures_).subspan(measured_.begin, measured_.end - measured_.begin);
        return measured_.begin +
               static_cast<std::size_t>(std::ranges::partition_point(numbers, is_before) - numbers.begin());
    }

    // Without a number, a row's frame has its peers.
    RowFrame frame_of(const sql::RowWindowCall& call, std::size_t row) const {
        if (call.measured && is_measurable(measures_[row])) {
            const std::size_t end =
                call.last == sql::unbounded_rows ? rows_.size() : row_at(row, call.distances[1], false);
            return {std::min(call.first == -sql::unbounded_rows ? 0 : row_at(row, call.distances[0], true), end), end};
        }
        const auto moved = [this](std::size_t from, std::int64_t by) {
            return static_cast<std::size_t>(
                std::clamp<std::int64_t>(static_cast<std::int64_t>(from) + by, 0, std::ssize(rows_)));
        };
        const std::size_t end = moved(call.has_peers ? first_peers_[peers_of_[row] + 1] : row + 1, call.last);
        return {std::min(moved(call.has_peers ? first_peers_[peers_of_[row]] : row, call.first), end), end};
    }

    Result<store::Value> cell(std::size_t row, std::size_t column) {
        values_.clear();
        TRY(read_row(rows_[row], values_));
        return values_.at(column);
    }

    Result<store::Value> value_of(const sql::RowWindowCall& call, std::size_t row) {
        using enum sql::RowWindowCall::Function;
        const auto number = [](std::size_t place) { return store::Value::of(static_cast<std::int64_t>(place + 1)); };
        if (call.function == row_number) return number(row);
        if (call.function == rank) return number(first_peers_[peers_of_[row]]);
        if (call.function == dense_rank) return number(peers_of_[row]);
        if (call.function == shifted) {
            const std::int64_t other = static_cast<std::int64_t>(row) + call.first;
            if (other >= 0 && other < std::ssize(rows_)) return cell(static_cast<std::size_t>(other), call.value);
            return call.fallback ? cell(row, *call.fallback) : store::Value();
        }
        const RowFrame frame = frame_of(call, row);
        if (frame.begin == frame.end) return store::Value();
        return cell(call.function == first_value ? frame.begin : frame.end - 1, call.value);
    }

    const sql::RowStep& step_;
    std::vector<std::string_view> rows_;
    std::vector<std::size_t> peers_of_;     // for each row: which run of rows with an equal order it is in
    std::vector<std::size_t> first_peers_;  // for each run: its first row; then the number of rows
    std::vector<store::Value> measures_;    // for each row, of the current call
    RowFrame measured_;                     // the rows whose measures are numbers
    std::vector<std::string> results_;
    std::size_t bytes_ = 0;
    std::vector<store::Value> values_;
};

}  // namespace

Status RowFlow::change_partitions(Step& step, std::span<const RowChange> changes) {
    for (const RowChange& change : changes) {
        std::string stored;
        for (const std::string* row : {&change.before, &change.after}) {
            if (row->empty()) continue;
            values_.clear();
            TRY(read_row(*row, values_));
            const std::string partition = key_of_columns(values_, step.plan.keys),
                              place = step.prefix + 'r' + partition;
            std::string name;
            append_order(name, values_, step.plan.order);
            name += change.key;
            TRY(state_->put_name(step.prefix + 'd', partition, ""));
            if (row == &change.before) {
                stored = TRY(state_->get_name(place, name)).value_or("");
                TRY(state_->erase_name(place, name));
                continue;
            }
            const OverRow old = OverRow::of(stored);
            const std::string_view earlier =
                old.results.empty() || !old.earlier_row.empty() ? old.earlier_row : old.row;
            const StateItems::value_type item{std::move(name),
                                              OverRow{change.key, *row, earlier, old.results}.stored()};
            TRY(state_->put_name(place, item.first, item.second));
            if (TRY(oversized_.has(place_of_partition(step.plan, step.prefix, partition))))
                TRY(pass_results(step, place, item, null_results(step.plan)));
        }
        if (change.after.empty()) TRY(emit(step, {change.key, OverRow::of(stored).shown(), {}}));
    }
    return {};
}

Status RowFlow::pass_results(Step& step, const std::string& place, const StateItems::value_type& item,
                             std::string_view results) {
    const OverRow old = OverRow::of(item.second);
    if (old.earlier_row.empty() && old.results == results) return {};
    const OverRow now{old.key, old.row, {}, results};
    TRY(state_->put_name(place, item.first, now.stored()));
    return emit(step, {std::string(old.key), old.shown(), now.shown()});
}

Status RowFlow::compute_partition(Step& step, const std::string& partition) {
    const std::string place = step.prefix + 'r' + partition;
    const OversizedGroups::Place own = place_of_partition(step.plan, step.prefix, partition);
    const StateItems items = TRY(read_items(*state_, place, "", partition_rows_max, partition_bytes_max));
    if (items.empty()) return oversized_.remove(own);
    count_cost(items.size());
    const auto compute = [&]() -> Result<std::vector<std::string>> {
        if (!TRY(state_->at_or_after_name(place, items.back().first + '\0')))
            return PartitionResults(step.plan, items).compute(*state_, step.prefix);
        return with_reason(
            Reason::has_advice,
            make_error(Errc::too_large, "a partition of its window functions has more than ", partition_rows_max,
                       " rows or 64 MiB; DROP it, and CREATE it with more terms in PARTITION BY, or with WHERE"));
    };
    const Result<std::vector<std::string>> results = compute();
    if (results) {
        for (std::size_t i = 0; i < items.size(); ++i)
            TRY(pass_results(step, place, items[i], results.value()[i]));
        return oversized_.remove(own);
    }
    if (results.error().code != Errc::too_large) return results.error();
    if (TRY(oversized_.has(own))) return {};
    TRY(oversized_.add(own, results.error()));
    const std::string nulls = null_results(step.plan);
    return for_each_item(*state_, drafts_, place, [&](StateItems::value_type& item) -> Result<bool> {
        TRY(pass_results(step, place, item, nulls));
        return true;
    });
}

Status RowFlow::compute_partitions(Step& step) {
    const std::string marked = step.prefix + 'd';
    return for_each_item(*state_, drafts_, marked, [&](StateItems::value_type& item) -> Result<bool> {
        TRY(state_->erase_name(marked, item.first));
        TRY(compute_partition(step, item.first));
        return true;
    });
}

}  // namespace weir::apply

// The aggregate of a window's frame, which rows enter at one end and leave at the other. It computes what
// store/aggregate_functions.cc does. Private to query/.
//
// Sums are exact, so they do not drift as values leave. min and max keep their candidates, which are the values that
// no later row beats, in the order of the rows. The first candidate is the result.
#pragma once

#include "pushdown/pushdown.h"
#include "query/row_source.h"
#include "query/scan/source_rows.h"
#include "record/exact_number.h"
#include "store/exact_sum.h"
#include "store/native_functions.h"

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

namespace weir::query {

// The functions that change the aggregate return false if its result stays the same. They ignore NULL values.
class FrameAggregate {
  public:
    explicit FrameAggregate(const sql::PushedScan::WindowCall& call)
        : kind_(call.kind), only_grows_(std::isinf(call.frame.start)) {}

    bool is_extreme() const { return kind_ == Kind::min || kind_ == Kind::max; }
    std::size_t candidate_bytes() const { return candidate_bytes_; }

    bool clear() {
        if (is_extreme()) return drop_before(SIZE_MAX);
        return std::exchange(sum_, {}).count > 0;
    }
    bool add(std::size_t row, const store::Value& value) {
        if (value.type == store::ValueType::null) return false;
        return is_extreme() ? add_candidate(row, value) : add_to_sum(value, 1);
    }
    // drop_before() removes rows from min and max, and remove() does so for the other aggregates.
    bool drop_before(std::size_t row) {
        const std::size_t before = candidate_bytes_;
        for (; !candidates_.empty() && candidates_.front().row < row; candidates_.pop_front())
            candidate_bytes_ -= candidates_.front().bytes();
        return candidate_bytes_ != before;
    }
    bool remove(const store::Value& value) { return value.type != store::ValueType::null && add_to_sum(value, -1); }

    // Adds the result to `out`. Returns false if it overflows.
    bool show(VectorBuilder& out) const {
        if (is_extreme()) {
            out.add(candidates_.empty() ? store::Value::null() : borrow(candidates_.front().value));
        } else if (kind_ == Kind::count) {
            out.add_integer(sum_.count);
        } else if (sum_.count == 0 && kind_ != Kind::total) {
            out.add(store::Value::null());
        } else if (kind_ >= Kind::exact_sum) {
            const auto held = kind_ == Kind::exact_avg ? sum_.decimals.mean(sum_.count) : sum_.decimals.total();
            out.add(held ? store::Value::of(std::string_view(*held)) : store::Value::null());
            return held.has_value();
        } else if (kind_ == Kind::sum && sum_.real_count == 0) {
            out.add_integer(static_cast<std::int64_t>(sum_.whole));
            return sum_.whole == static_cast<std::int64_t>(sum_.whole);
        } else {
            const double real = divided_sum(kind_ == Kind::avg ? sum_.count : 1);
            out.add(std::isnan(real) ? store::Value::null() : store::Value::of(real));
        }
        return true;
    }

  private:
    using Kind = sql::PushedScan::WindowCall::Kind;
    struct Sum {
        store::int128 whole = 0;
        std::int64_t count = 0, real_count = 0;
        store::ExactSum reals = {};
        record::DecimalSum decimals = {};
    };
    struct Candidate {
        std::size_t row = 0;
        OwnedValue value;
        std::size_t bytes() const { return sizeof *this + value.text.size(); }
    };

    bool add_to_sum(const store::Value& value, int times) {
        sum_.count += times;
        if (kind_ == Kind::count) return true;
        if (kind_ >= Kind::exact_sum) {
            sum_.decimals.add(value.text, times);
        } else if (value.type == store::ValueType::real) {
            sum_.reals.add(value.real, times);
            sum_.real_count += times;
        } else {
            sum_.whole += store::int128{value.integer} * times;
        }
        return true;
    }

    // Doubles hold small integers exactly, so their quotient is also rounded only once.
    double divided_sum(std::int64_t divisor) const {
        constexpr store::int128 exact_max = store::int128{1} << 53;
        if (sum_.real_count == 0 && sum_.whole >= -exact_max && sum_.whole <= exact_max)
            return static_cast<double>(static_cast<std::int64_t>(sum_.whole)) / static_cast<double>(divisor);
        return sum_.reals.read(sum_.whole, static_cast<std::uint64_t>(divisor));
    }

    // Of equal values, such as 1 and 1.0, the first one wins.
    bool add_candidate(std::size_t row, const store::Value& value) {
        const int sign = kind_ == Kind::min ? 1 : -1;
        for (; !candidates_.empty() && sign * store::order_of(value, borrow(candidates_.back().value)) < 0;
             candidates_.pop_back())
            candidate_bytes_ -= candidates_.back().bytes();
        if (only_grows_ && !candidates_.empty()) return false;
        candidates_.push_back({row, own(value)});
        candidate_bytes_ += candidates_.back().bytes();
        return candidates_.size() == 1;
    }

    const Kind kind_;
    const bool only_grows_;  // no row leaves the frame, so only the best candidate is kept
    Sum sum_;
    std::deque<Candidate> candidates_;
    std::size_t candidate_bytes_ = 0;
};

}  // namespace weir::query

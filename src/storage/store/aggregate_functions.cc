// The aggregates of queries, beyond SQLite's or in their place. All leave NULLs out, and all work with OVER but for
// those of sums that were made before.
//
//   sum(x), total(x), avg(x)         REALs are rounded once (exact_sum.h): the same answer in whatever order rows come,
//                                    and the one that a view has. Text that is not a number is left out
//   weir_sum(p), weir_total(p), weir_avg(p, n)
//                                    the same of sums that were made before: p is an integer, or ExactSum::encode() as
//                                    a blob; n is how many numbers it has
//   median(x), percentile_cont(x, q [, descending]), percentile_disc(x, q [, descending]), mode(x)
//   approx_quantile(x, q)            percentile_disc as a REAL: in a query it is exact
//   var_samp, var_pop, stddev_samp, stddev_pop, corr(y, x), covar_samp(y, x), covar_pop(y, x)
//   first(x, key...), last(x, key...), arg_min(x, y, key...), arg_max(x, y, key...)
//                                    as in views; sql/ adds the keys that say which event is first
//   weir_join(x, separator, flags, key...)
//                                    string_agg with ORDER BY. flags: 'u' if DISTINCT, then 'a' or 'd' for each key
//   weir_exact_sum(d), weir_exact_avg(d)   of DECIMALs
//   weir_first_present(x [, n]), weir_last_present(x [, n])
//                                    of the values in the frame, number n from its start or its end: IGNORE NULLS
//   hll(x), hll_merge(sketch)        see hll.h. With OVER, the binder calls weir_moving_hll and weir_moving_hll_merge
//   weir_only(x)                     the first x, even if it is NULL, with a warning if there is a second
//
// Scans keep the same states (GroupStates) and add rows in the same order, so their results are equal to the last bit.
#include "base/reason.h"
#include "record/exact_number.h"
#include "store/detail/aggregate_calls.h"
#include "store/detail/function_table.h"
#include "store/detail/kept_numbers.h"
#include "store/detail/product_sums.h"
#include "store/detail/source_module.h"
#include "store/exact_sum.h"
#include "store/hll.h"
#include "store/native_functions.h"

#include <algorithm>
#include <cmath>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace weir::store::detail {
namespace {

using Arguments = std::span<sqlite3_value*>;
using ArgumentValues = std::span<const Value>;

constexpr std::size_t tree_node_bytes = 112;

// A value that outlives its row.
class KeptValue {
  public:
    explicit KeptValue(const Value& value) { set(value); }
    void set(const Value& value) {
        type_ = value.type;
        integer_ = value.integer;
        real_ = value.real;
        if (!value.text.empty() || !text_.empty()) text_ = value.text;
    }
    Value get() const { return {type_, integer_, real_, text_}; }
    std::size_t bytes() const { return sizeof *this + text_.size(); }

  private:
    ValueType type_ = ValueType::null;
    std::int64_t integer_ = 0;
    double real_ = 0;
    std::string text_;
};

struct KeptOrder {
    using is_transparent = void;
    static const Value& of(const Value& value) { return value; }
    static Value of(const KeptValue& kept) { return kept.get(); }
    bool operator()(const auto& a, const auto& b) const { return order_of(of(a), of(b)) < 0; }
};

SourceRegistry& registry_of(sqlite3_context* context) {
    return *static_cast<AggregateContext*>(static_cast<ValueWarnings*>(sqlite3_user_data(context)))->registry;
}

void report(sqlite3_context* context, const Status& status) {
    if (status) return;
    registry_of(context).error = status.error();
    fail_with(context, status.error().detail);
}

enum class SumShows : std::uint8_t { sum, total, average };

// `adds_sums`: its arguments are sums that were made before.
template <SumShows shows, bool adds_sums>
class Sum {
  public:
    void add(sqlite3_context* context, Arguments arguments) {
        if (!adds_sums) return add_number(number_argument(context, arguments[0]), 1);
        const std::int64_t count = arguments.size() > 1 ? sqlite3_value_int64(arguments[1]) : 1;
        if (!add_made(value_of(arguments[0]), count)) fail_with(context, "not a sum of a group");
    }
    void remove(sqlite3_context* context, Arguments arguments) {
        add_number(number_argument(context, arguments[0]), -1);
    }
    void show(sqlite3_context* context) const {
        if (count_ == 0 && shows != SumShows::total) return;
        const std::uint64_t divisor = shows == SumShows::average ? static_cast<std::uint64_t>(count_) : 1;
        if (shows != SumShows::sum || reals_ != 0) return sqlite3_result_double(context, real_.read(whole_, divisor));
        if (whole_ < int128{INT64_MIN} || whole_ > int128{INT64_MAX})
            return fail_with(context,
                             "integer overflow: a sum does not fit into 64 bits. Use sum(x::numeric) for the exact "
                             "value, or total(x) for a REAL",
                             Reason::numeric_overflow);
        sqlite3_result_int64(context, static_cast<std::int64_t>(whole_));
    }

  private:
    void add_number(const Value& number, int times) {
        if (number.type == ValueType::null) return;
        count_ += times;
        if (number.type == ValueType::integer) {
            whole_ += int128{number.integer} * times;
            return;
        }
        reals_ += times;
        real_.add(number.real, times);
    }
    // False: it is no such sum.
    bool add_made(const Value& made, std::int64_t count) {
        if (made.type == ValueType::null) return true;
        count_ += count;
        if (made.type == ValueType::integer) {
            whole_ += made.integer;
            return true;
        }
        ++reals_;
        return made.type == ValueType::blob && real_.add_encoded(made.text);
    }

    int128 whole_ = 0;
    std::int64_t count_ = 0;
    std::int64_t reals_ = 0;  // among them
    ExactSum real_;
};

template <SumShows shows>
class SumOfDecimals {
  public:
    void add(sqlite3_context*, Arguments arguments) { count(value_of(arguments[0]), 1); }
    void remove(sqlite3_context*, Arguments arguments) { count(value_of(arguments[0]), -1); }
    void show(sqlite3_context* context) const {
        if (count_ == 0) return;
        const std::optional<std::string> held = shows == SumShows::average ? sum_.mean(count_) : sum_.total();
        if (!held) return fail_with(context, numeric_overflow, Reason::decimal_overflow);
        give_string(context, *held);
    }

  private:
    void count(const Value& value, int times) {
        if (value.type == ValueType::null) return;
        count_ += times;
        sum_.add(value.text, times);
    }

    record::DecimalSum sum_;
    std::int64_t count_ = 0;
};

template <Rank rank>
class Percentile {
  public:
    void add(sqlite3_context* context, Arguments arguments) {
        if (arguments.size() > 1) {
            const Value share = number_argument(context, arguments[1]);
            share_ = share.type == ValueType::null ? -1 : static_cast<double>(wide(share));
            if (share_ < 0 || share_ > 1)
                return fail_with(context, "a percentile is a number from 0 to 1, such as 0.99");
        }
        is_descending_ = arguments.size() > 2;
        const Value number = number_argument(context, arguments[0]);
        if (number.type == ValueType::null) return;
        reals_ += number.type == ValueType::real ? 1 : 0;
        if (!numbers_) numbers_ = std::make_unique<KeptNumbers>(*registry_of(context).spill);
        report(context, numbers_->add(wide(number)));
    }
    void remove(sqlite3_context* context, Arguments arguments) {
        const Value number = number_argument(context, arguments[0]);
        reals_ -= number.type == ValueType::real ? 1 : 0;
        if (numbers_ && number.type != ValueType::null) report(context, numbers_->remove(wide(number)));
    }
    void show(sqlite3_context* context) {
        if (!numbers_ || numbers_->size() == 0) return;
        Status status;
        const auto at = [this, &status](std::uint64_t i) {
            const Result<long double> number = numbers_->at(is_descending_ ? numbers_->size() - 1 - i : i);
            if (!number) status = number.error();
            return number ? number.value() : 0;
        };
        set_result(context, percentile_of(rank, share_, numbers_->size(), reals_ == 0, at));
        report(context, status);
    }

  private:
    std::unique_ptr<KeptNumbers> numbers_;
    double share_ = 0.5;
    bool is_descending_ = false;
    std::int64_t reals_ = 0;  // how many of the numbers are REALs
};

// The states below work on values. `takes` says how arguments are converted first, and bytes() is about what a state
// holds on the heap. Only those with remove() can follow a frame whose start moves.
enum class StateTakes : std::uint8_t { values, numbers, three_texts };

// Of equally frequent values the least.
class MostFrequent {
  public:
    static constexpr StateTakes takes = StateTakes::values;
    void add(ArgumentValues row) {
        if (row[0].type == ValueType::null) return;
        auto found = counts_.find(row[0]);
        if (found == counts_.end()) {
            found = counts_.emplace(KeptValue(row[0]), 0).first;
            bytes_ += tree_node_bytes + row[0].text.size();
        }
        ++found->second;
    }
    void remove(ArgumentValues row) {
        const auto found = counts_.find(row[0]);
        if (found != counts_.end() && --found->second == 0) counts_.erase(found);
    }
    Value result(std::string&) const {
        const auto best = std::ranges::max_element(counts_, {}, [](const auto& entry) { return entry.second; });
        return best == counts_.end() ? Value::null() : best->first.get();
    }
    std::size_t bytes() const { return bytes_; }

  private:
    std::map<KeptValue, std::int64_t, KeptOrder> counts_;
    std::size_t bytes_ = 0;
};

enum class Spread : std::uint8_t { covariance, deviation, correlation };

// By Welford's updates, which stay accurate where the numbers are large and their differences small. A variance is the
// covariance of a number with itself.
template <Spread spread, bool is_sample>
class Moments {
  public:
    static constexpr StateTakes takes = StateTakes::numbers;
    Value result(std::string&) const { return of_sums(count_, xy_, xx_, yy_); }
    // `xy`, `xx` and `yy` are sums of products of deviations from the means.
    static Value of_sums(std::int64_t rows, long double xy, long double xx, long double yy) {
        const auto count = static_cast<long double>(rows);
        const long double divisor = spread == Spread::correlation ? std::sqrt(xx * yy) : count - (is_sample ? 1 : 0);
        if (!(divisor > 0)) return Value::null();
        const long double quotient = xy / divisor;
        const auto real =
            static_cast<double>(spread == Spread::deviation ? std::sqrt(std::max(quotient, 0.0L)) : quotient);
        return std::isnan(real) ? Value::null() : Value::of(real);
    }
    static std::size_t bytes() { return 0; }
    void add(ArgumentValues row) {
        if (row.front().type == ValueType::null || row.back().type == ValueType::null) return;
        const auto count = static_cast<long double>(++count_);
        const long double x = wide(row.front()), dx = x - mean_x_;
        mean_x_ += dx / count;
        if (row.size() == 1) {
            xy_ += dx * (x - mean_x_);
            return;
        }
        const long double y = wide(row.back()), dy = y - mean_y_;
        mean_y_ += dy / count;
        xy_ += dx * (y - mean_y_);
        if (spread != Spread::correlation) return;
        xx_ += dx * (x - mean_x_);
        yy_ += dy * (y - mean_y_);
    }

  private:
    std::int64_t count_ = 0;
    long double mean_x_ = 0, mean_y_ = 0, xx_ = 0, yy_ = 0, xy_ = 0;
};

// Moments over a moving window frame. Welford's updates cannot be undone, because a large number leaves its rounding
// error behind. So once a row has left the frame, the result comes from exact sums. Until then it comes from Moments,
// and equals the result of a scan.
template <Spread spread, bool is_sample>
class MovingMoments {
  public:
    static constexpr StateTakes takes = StateTakes::numbers;
    void add(ArgumentValues row) {
        if (!has_moved_) so_far_.add(row);
        count(row, 1);
    }
    void remove(ArgumentValues row) {
        has_moved_ = true;
        count(row, -1);
    }
    Value result(std::string& scratch) const {
        if (!has_moved_) return so_far_.result(scratch);
        if (count_ == 0 || infinite_ > 0) return Value::null();
        const bool correlates = spread == Spread::correlation;
        return Moments<spread, is_sample>::of_sums(count_, around_means(count_, xy_, x_, has_two_ ? y_ : x_),
                                                   correlates ? around_means(count_, xx_, x_, x_) : 0,
                                                   correlates ? around_means(count_, yy_, y_, y_) : 0);
    }

  private:
    void count(ArgumentValues row, int times) {
        if (row.front().type == ValueType::null || row.back().type == ValueType::null) return;
        count_ += times;
        const long double x = wide(row.front()), y = wide(row.back());
        if (!std::isfinite(x) || !std::isfinite(y)) {
            infinite_ += times;
            return;
        }
        has_two_ = row.size() > 1;
        x_.add(x * times);
        xy_.add_product(x * times, y);
        if (has_two_) y_.add(y * times);
        if (spread != Spread::correlation) return;
        xx_.add_product(x * times, x);
        yy_.add_product(y * times, y);
    }

    Moments<spread, is_sample> so_far_;
    ProductSum x_, y_, xx_, yy_, xy_;
    std::int64_t count_ = 0, infinite_ = 0;
    bool has_moved_ = false, has_two_ = false;
};

void refuse_moving_frame(sqlite3_context* context) {
    fail_with(context, "this aggregate cannot use a frame whose start moves: use first_value() or last_value()");
}

// The value of the row with the least or greatest keys. `has_measure`: the first key is the y of arg_max(x, y), and the
// others choose the first of equal rows.
template <bool is_greatest, bool has_measure>
class PickedRow {
  public:
    static constexpr StateTakes takes = StateTakes::values;
    static constexpr std::size_t needed = has_measure ? 1 : 0;  // rows without this argument are left out
    static constexpr const char* too_few =
        has_measure ? "arg_max(x, y) and arg_min(x, y) need two arguments" : "first(x) and last(x) need an argument";
    void add(ArgumentValues row) {
        if (row[needed].type == ValueType::null) return;
        if (row_.empty()) {
            row_ = std::vector<KeptValue>(row.begin(), row.end());
        } else if (is_better(row)) {
            for (std::size_t i = 0; i < row.size(); ++i)
                row_[i].set(row[i]);
        }
    }
    Value result(std::string&) const { return row_.empty() ? Value::null() : row_[0].get(); }
    std::size_t bytes() const {
        std::size_t all = 0;
        for (const KeptValue& value : row_)
            all += value.bytes();
        return all;
    }

  private:
    bool is_better(ArgumentValues row) const {
        for (std::size_t i = 1; i < row.size(); ++i) {
            const int order = order_of(row[i], row_[i].get());
            if (order != 0) return (order > 0) == (is_greatest && (!has_measure || i == 1));
        }
        return is_greatest && !has_measure;
    }

    std::vector<KeptValue> row_;
};

class OnlyRow {
  public:
    void add(sqlite3_context* context, Arguments arguments) {
        if (!row_.empty()) return warn(context, ValueWarnings::Kind::rows, {});
        row_.emplace_back(value_of(arguments[0]));
    }
    static void remove(sqlite3_context* context, Arguments) { refuse_moving_frame(context); }
    void show(sqlite3_context* context) const {
        if (!row_.empty()) set_result(context, row_[0].get());
    }

  private:
    std::vector<KeptValue> row_;
};

template <bool counts_from_end>
class PresentValue {
  public:
    void add(sqlite3_context* context, Arguments arguments) {
        const std::int64_t place = arguments.size() > 1 ? sqlite3_value_int64(arguments[1]) : 1;
        if (place < 1) return fail_with(context, "with IGNORE NULLS, the number of the row must be at least 1");
        place_ = static_cast<std::size_t>(place);
        if (sqlite3_value_type(arguments[0]) == SQLITE_NULL) return;
        ++count_;
        values_.emplace_back(value_of(arguments[0]));
        if (counts_from_end && values_.size() > place_) values_.pop_front();
    }
    void remove(sqlite3_context*, Arguments arguments) {
        if (sqlite3_value_type(arguments[0]) != SQLITE_NULL && --count_ < values_.size()) values_.pop_front();
    }
    void show(sqlite3_context* context) const {
        if (values_.size() >= place_) set_result(context, values_[counts_from_end ? 0 : place_ - 1].get());
    }

  private:
    std::deque<KeptValue> values_;  // the last of the `count_` values in the frame
    std::size_t count_ = 0, place_ = 1;
};

class OrderedJoin {
  public:
    static constexpr StateTakes takes = StateTakes::three_texts;
    void add(ArgumentValues row) {
        if (row.size() < 3 || row[0].type == ValueType::null) return;
        separator_ = row[1].text;
        flags_ = row[2].text;
        const bool is_distinct = flags_.starts_with('u');
        if (is_distinct && !seen_.emplace(row[0].text).second) return;
        items_.push_back({std::string(row[0].text), std::vector<KeptValue>(row.begin() + 3, row.end())});
        bytes_ += 2 * (sizeof(Item) + row[0].text.size()) + (is_distinct ? tree_node_bytes : 0);
        for (const KeptValue& key : items_.back().keys)
            bytes_ += key.bytes();
    }
    Value result(std::string& out) {
        if (items_.empty()) return Value::null();
        const std::string_view directions = std::string_view(flags_).substr(flags_.starts_with('u') ? 1 : 0);
        std::ranges::stable_sort(items_, [directions](const Item& a, const Item& b) {
            for (std::size_t i = 0; i < std::min(a.keys.size(), directions.size()); ++i) {
                const int order = order_of(a.keys[i].get(), b.keys[i].get());
                if (order != 0) return (order < 0) == (directions[i] == 'a');
            }
            return false;
        });
        out.clear();
        for (const Item& item : items_)
            out += (&item == items_.data() ? "" : separator_) + item.text;
        return Value::of(out);
    }
    std::size_t bytes() const { return bytes_; }

  private:
    struct Item {
        std::string text;
        std::vector<KeptValue> keys;
    };
    std::vector<Item> items_;
    std::set<std::string> seen_;
    std::string separator_, flags_;
    std::size_t bytes_ = 0;
};

using AddToSketch = void (*)(const Value&, std::string&);

template <AddToSketch add_value>
class DistinctSketch {
  public:
    static constexpr StateTakes takes = StateTakes::values;
    void add(ArgumentValues row) { add_value(row[0], sketch_); }
    Value result(std::string&) const { return hll_value(sketch_); }
    std::size_t bytes() const { return sketch_.capacity() - std::string().capacity(); }

  private:
    std::string sketch_;
};

// A sketch cannot subtract, so this keeps the values of the frame, and starts again when one has left.
template <AddToSketch add_value>
class MovingSketch {
  public:
    static constexpr StateTakes takes = StateTakes::values;
    void add(ArgumentValues row) { values_.emplace_back(row[0]); }
    void remove(ArgumentValues) {
        if (!values_.empty()) values_.pop_front();
        sketch_.clear();
        added_ = 0;
    }
    Value result(std::string&) {
        for (; added_ < values_.size(); ++added_)
            add_value(values_[added_].get(), sketch_);
        return hll_value(sketch_);
    }

  private:
    std::deque<KeptValue> values_;
    std::size_t added_ = 0;  // how many of them the sketch has
    std::string sketch_;
};

// group_concat(text [, separator]), only for scans: SQLite has its own.
class Concatenation {
  public:
    void add(ArgumentValues row) {
        if (row[0].type == ValueType::null) return;
        if (has_text_) text_ += row.size() > 1 ? row[1].text : ",";
        text_ += row[0].text;
        has_text_ = true;
    }
    Value result(std::string&) const { return has_text_ ? Value::of(text_) : Value::null(); }
    std::size_t bytes() const { return 2 * text_.size(); }

  private:
    std::string text_;
    bool has_text_ = false;
};

// Gives a state the arguments of SQLite's calls.
template <class State>
class CalledState {
  public:
    void add(sqlite3_context* context, Arguments arguments) {
        if constexpr (requires { State::too_few; }) {
            if (arguments.size() <= State::needed) return fail_with(context, State::too_few);
        }
        state_.add(converted(context, arguments));
    }
    void remove(sqlite3_context* context, [[maybe_unused]] Arguments arguments) {
        if constexpr (requires { &State::remove; })
            state_.remove(converted(context, arguments));
        else
            refuse_moving_frame(context);
    }
    void show(sqlite3_context* context) {
        std::string scratch;
        set_result(context, state_.result(scratch));
    }

  private:
    ArgumentValues converted(sqlite3_context* context, Arguments arguments) {
        row_.clear();
        for (sqlite3_value* argument : arguments) {
            Value value = State::takes == StateTakes::numbers ? number_argument(context, argument) : value_of(argument);
            if (State::takes == StateTakes::three_texts && row_.size() < 3 && value.type != ValueType::null)
                value = Value::of(argument_text(argument));
            row_.push_back(value);
        }
        return row_;
    }

    State state_;
    std::vector<Value> row_;
};

template <class State>
class StatesOfGroups final : public GroupStates {
  public:
    static std::unique_ptr<GroupStates> make() { return std::make_unique<StatesOfGroups>(); }
    void resize(std::size_t groups) override { states_.resize(groups); }
    void add(std::span<const std::uint32_t> groups, ArgumentValues arguments) override {
        const std::size_t width = groups.empty() ? 0 : arguments.size() / groups.size();
        for (std::size_t row = 0; row < groups.size(); ++row) {
            State& state = states_[groups[row]];
            heap_bytes_ -= state.bytes();
            state.add(arguments.subspan(row * width, width));
            heap_bytes_ += state.bytes();
        }
    }
    Value result(std::size_t group) override { return states_[group].result(scratch_); }
    std::size_t memory_bytes() const override { return states_.capacity() * sizeof(State) + heap_bytes_; }

  private:
    std::vector<State> states_;
    std::size_t heap_bytes_ = 0;
    std::string scratch_;
};

struct AggregateFunction {
    const char* name;
    int arguments;  // -1: any number
    Status (*add_to)(sqlite3*, ValueWarnings*, const char*, int);
    std::unique_ptr<GroupStates> (*make_states)() = nullptr;  // null: scans have code of their own
};

template <class State>
constexpr AggregateFunction shared_aggregate(const char* name, int arguments) {
    return {name, arguments, add_aggregate<CalledState<State>>, StatesOfGroups<State>::make};
}

template <Spread spread, bool is_sample>
constexpr AggregateFunction spread_aggregate(const char* name, int arguments) {
    return {name, arguments, add_aggregate<CalledState<MovingMoments<spread, is_sample>>>,
            StatesOfGroups<Moments<spread, is_sample>>::make};
}

constexpr AggregateFunction aggregate_functions[] = {
    {"sum", 1, add_aggregate<Sum<SumShows::sum, false>>},
    {"total", 1, add_aggregate<Sum<SumShows::total, false>>},
    {"avg", 1, add_aggregate<Sum<SumShows::average, false>>},
    {"weir_sum", 1, add_aggregate<Sum<SumShows::sum, true>, false>},
    {"weir_total", 1, add_aggregate<Sum<SumShows::total, true>, false>},
    {"weir_avg", 2, add_aggregate<Sum<SumShows::average, true>, false>},
    {"weir_exact_sum", 1, add_aggregate<SumOfDecimals<SumShows::sum>>},
    {"weir_exact_avg", 1, add_aggregate<SumOfDecimals<SumShows::average>>},
    {"median", 1, add_aggregate<Percentile<Rank::continuous>>},
    {"percentile_cont", 2, add_aggregate<Percentile<Rank::continuous>>},
    {"percentile_cont", 3, add_aggregate<Percentile<Rank::continuous>>},
    {"percentile_disc", 2, add_aggregate<Percentile<Rank::discrete>>},
    {"percentile_disc", 3, add_aggregate<Percentile<Rank::discrete>>},
    {"approx_quantile", 2, add_aggregate<Percentile<Rank::discrete_real>>},
    {"weir_first_present", 1, add_aggregate<PresentValue<false>>},
    {"weir_first_present", 2, add_aggregate<PresentValue<false>>},
    {"weir_last_present", 1, add_aggregate<PresentValue<true>>},
    {"weir_last_present", 2, add_aggregate<PresentValue<true>>},
    {"weir_only", 1, add_aggregate<OnlyRow>},
    {"weir_moving_hll", 1, add_aggregate<CalledState<MovingSketch<add_to_hll>>>},
    {"weir_moving_hll_merge", 1, add_aggregate<CalledState<MovingSketch<merge_into_hll>>>},
    shared_aggregate<DistinctSketch<add_to_hll>>("hll", 1),
    shared_aggregate<DistinctSketch<merge_into_hll>>("hll_merge", 1),
    shared_aggregate<MostFrequent>("mode", 1),
    spread_aggregate<Spread::covariance, true>("var_samp", 1),
    spread_aggregate<Spread::covariance, true>("covar_samp", 2),
    spread_aggregate<Spread::covariance, false>("var_pop", 1),
    spread_aggregate<Spread::covariance, false>("covar_pop", 2),
    spread_aggregate<Spread::deviation, true>("stddev_samp", 1),
    spread_aggregate<Spread::deviation, false>("stddev_pop", 1),
    spread_aggregate<Spread::correlation, false>("corr", 2),
    shared_aggregate<PickedRow<false, false>>("first", -1),
    shared_aggregate<PickedRow<true, false>>("last", -1),
    shared_aggregate<PickedRow<false, true>>("arg_min", -1),
    shared_aggregate<PickedRow<true, true>>("arg_max", -1),
    shared_aggregate<OrderedJoin>("weir_join", -1),
};

}  // namespace

Status register_aggregate_functions(sqlite3* db, AggregateContext* shared) {
    for (const AggregateFunction& each : aggregate_functions)
        TRY(each.add_to(db, shared, each.name, each.arguments));
    return {};
}

}  // namespace weir::store::detail

namespace weir::store {

std::unique_ptr<GroupStates> GroupStates::make(std::string_view name) {
    for (const detail::AggregateFunction& each : detail::aggregate_functions)
        if (name == each.name && each.make_states != nullptr) return each.make_states();
    return name == "group_concat" ? detail::StatesOfGroups<detail::Concatenation>::make() : nullptr;
}

}  // namespace weir::store

// The aggregates of queries beyond SQLite's and the sums. All leave NULLs out, and all work with OVER.
//
//   median(x), percentile_cont(x, q [, descending]), percentile_disc(x, q [, descending]), mode(x)
//   approx_quantile(x, q)            percentile_disc as a REAL: in a query it is exact
//   var_samp, var_pop, stddev_samp, stddev_pop, corr(y, x), covar_samp(y, x), covar_pop(y, x)
//   first(x, key...), last(x, key...), arg_min(x, y, key...), arg_max(x, y, key...)
//                                    as in views; sql/ adds the keys that say which event is first
//   weir_join(x, separator, flags, key...)
//                                    string_agg with ORDER BY. flags: 'u' if DISTINCT, then 'a' or 'd' for each key
//   weir_only(x)                     the first x, even if it is NULL, with a warning if there is a second
#include "store/detail/function_table.h"
#include "store/detail/value_order.h"
#include "store/native_functions.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace weir::store::detail {
namespace {

using Arguments = std::span<sqlite3_value*>;

// A value that outlives its row.
class KeptValue {
  public:
    explicit KeptValue(sqlite3_value* argument) : value_(value_of(argument)), text_(value_.text) {}
    Value get() const { return {value_.type, value_.integer, value_.real, text_}; }
    bool operator<(const KeptValue& other) const { return compare_values(get(), other.get()) < 0; }

  private:
    Value value_;
    std::string text_;
};

std::vector<KeptValue> kept_values(Arguments arguments) {
    return {arguments.begin(), arguments.end()};
}

long double wide(const Value& number) {
    return number.type == ValueType::real ? static_cast<long double>(number.real)
                                          : static_cast<long double>(number.integer);
}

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
        are_whole_ = are_whole_ && number.type == ValueType::integer;
        numbers_.push_back(wide(number));
    }
    void remove(sqlite3_context* context, Arguments arguments) {
        const Value number = number_argument(context, arguments[0]);
        const auto found = std::ranges::find(numbers_, wide(number));
        if (number.type == ValueType::null || found == numbers_.end()) return;
        if (static_cast<std::size_t>(found - numbers_.begin()) < sorted_) --sorted_;
        numbers_.erase(found);
    }
    void show(sqlite3_context* context) {
        if (numbers_.empty()) return;
        const auto unsorted = numbers_.begin() + static_cast<std::ptrdiff_t>(sorted_);
        std::sort(unsorted, numbers_.end());
        std::inplace_merge(numbers_.begin(), unsorted, numbers_.end());
        sorted_ = numbers_.size();
        const auto at = [this](std::uint64_t i) { return numbers_[is_descending_ ? numbers_.size() - 1 - i : i]; };
        set_result(context, percentile_of(rank, share_, numbers_.size(), are_whole_, at), false);
    }

  private:
    std::vector<long double> numbers_;
    std::size_t sorted_ = 0;  // so many of the first
    double share_ = 0.5;
    bool is_descending_ = false;
    bool are_whole_ = true;
};

// Of equally frequent values the least.
class MostFrequent {
  public:
    void add(sqlite3_context*, Arguments arguments) {
        if (!has_null(1, arguments.data())) ++counts_[KeptValue(arguments[0])];
    }
    void remove(sqlite3_context*, Arguments arguments) {
        const auto found = counts_.find(KeptValue(arguments[0]));
        if (found != counts_.end() && --found->second == 0) counts_.erase(found);
    }
    void show(sqlite3_context* context) const {
        const auto best = std::ranges::max_element(counts_, {}, [](const auto& entry) { return entry.second; });
        if (best != counts_.end()) set_result(context, best->first.get(), false);
    }

  private:
    std::map<KeptValue, std::int64_t> counts_;
};

enum class Spread : std::uint8_t { covariance, deviation, correlation };

// By Welford's updates, which stay accurate where the numbers are large and their differences small. A variance is the
// covariance of a number with itself.
template <Spread spread, bool is_sample>
class Moments {
  public:
    void add(sqlite3_context* context, Arguments arguments) { update(context, arguments, 1); }
    void remove(sqlite3_context* context, Arguments arguments) { update(context, arguments, -1); }
    void show(sqlite3_context* context) const {
        const long double divisor = spread == Spread::correlation ? std::sqrt(xx_ * yy_) : count_ - (is_sample ? 1 : 0);
        if (!(divisor > 0)) return;
        const long double quotient = xy_ / divisor;
        sqlite3_result_double(
            context, static_cast<double>(spread == Spread::deviation ? std::sqrt(std::max(quotient, 0.0L)) : quotient));
    }

  private:
    void update(sqlite3_context* context, Arguments arguments, long double sign) {
        const Value first = number_argument(context, arguments.front()),
                    last = number_argument(context, arguments.back());
        if (first.type == ValueType::null || last.type == ValueType::null) return;
        count_ += sign;
        if (count_ == 0) {
            *this = {};
            return;
        }
        const long double x = wide(first), y = wide(last), dx = x - mean_x_, dy = y - mean_y_;
        mean_x_ += sign * dx / count_;
        mean_y_ += sign * dy / count_;
        xx_ += sign * dx * (x - mean_x_);
        yy_ += sign * dy * (y - mean_y_);
        xy_ += sign * dx * (y - mean_y_);
    }

    long double count_ = 0, mean_x_ = 0, mean_y_ = 0, xx_ = 0, yy_ = 0, xy_ = 0;
};

void refuse_moving_frame(sqlite3_context* context) {
    fail_with(context, "this aggregate cannot use a frame whose start moves: use first_value() or last_value()");
}

// The value of the row with the least or greatest keys. `has_measure`: the first key is the y of arg_max(x, y), and the
// others choose the first of equal rows.
template <bool is_greatest, bool has_measure>
class PickedRow {
  public:
    void add(sqlite3_context* context, Arguments arguments) {
        const std::size_t needed = has_measure ? 1 : 0;
        if (arguments.size() <= needed)
            return fail_with(context, has_measure ? "arg_max(x, y) and arg_min(x, y) need two arguments"
                                                  : "first(x) and last(x) need an argument");
        if (!has_null(1, &arguments[needed]) && (row_.empty() || is_better(arguments))) row_ = kept_values(arguments);
    }
    static void remove(sqlite3_context* context, Arguments) { refuse_moving_frame(context); }
    void show(sqlite3_context* context) const {
        if (!row_.empty()) set_result(context, row_[0].get(), false);
    }

  private:
    bool is_better(Arguments arguments) const {
        for (std::size_t i = 1; i < arguments.size(); ++i) {
            const int order = compare_values(value_of(arguments[i]), row_[i].get());
            if (order != 0) return (order > 0) == (is_greatest && (!has_measure || i == 1));
        }
        return is_greatest && !has_measure;
    }

    std::vector<KeptValue> row_;
};

class OnlyRow {
  public:
    void add(sqlite3_context* context, Arguments arguments) {
        if (!row_.empty()) return warn(context, Warnings::Kind::rows, {});
        row_ = kept_values(arguments);
    }
    static void remove(sqlite3_context* context, Arguments) { refuse_moving_frame(context); }
    void show(sqlite3_context* context) const {
        if (!row_.empty()) set_result(context, row_[0].get(), false);
    }

  private:
    std::vector<KeptValue> row_;
};

class OrderedJoin {
  public:
    void add(sqlite3_context*, Arguments arguments) {
        if (arguments.size() < 3 || has_null(1, arguments.data())) return;
        separator_ = argument_text(arguments[1]);
        flags_ = argument_text(arguments[2]);
        std::vector<KeptValue> keys = kept_values(arguments.subspan(3));
        std::string text(argument_text(arguments[0]));
        if (!flags_.starts_with('u') || seen_.insert(text).second) items_.push_back({std::move(text), std::move(keys)});
    }
    static void remove(sqlite3_context* context, Arguments) { refuse_moving_frame(context); }
    void show(sqlite3_context* context) {
        if (items_.empty()) return;
        const std::string_view directions = std::string_view(flags_).substr(flags_.starts_with('u') ? 1 : 0);
        std::ranges::stable_sort(items_, [directions](const Item& a, const Item& b) {
            for (std::size_t i = 0; i < std::min(a.keys.size(), directions.size()); ++i) {
                const int order = compare_values(a.keys[i].get(), b.keys[i].get());
                if (order != 0) return (order < 0) == (directions[i] == 'a');
            }
            return false;
        });
        std::string out;
        for (const Item& item : items_)
            out += (&item == items_.data() ? "" : separator_) + item.text;
        give_string(context, out);
    }

  private:
    struct Item {
        std::string text;
        std::vector<KeptValue> keys;
    };
    std::vector<Item> items_;
    std::set<std::string> seen_;
    std::string separator_, flags_;
};

// SQLite keeps a pointer for each group or window, and calls `finish` once for it, also if the statement ends early.
template <class State>
struct AggregateCalls {
    static State** slot(sqlite3_context* context, bool makes) {
        return static_cast<State**>(sqlite3_aggregate_context(context, makes ? static_cast<int>(sizeof(void*)) : 0));
    }
    static State* present(sqlite3_context* context) {
        State** held = slot(context, false);
        return held == nullptr ? nullptr : *held;
    }
    static void step(sqlite3_context* context, int count, sqlite3_value** arguments) {
        State** held = slot(context, true);
        if (held == nullptr) return;  // out of memory: SQLite says so itself
        if (*held == nullptr) *held = new State();
        (*held)->add(context, {arguments, static_cast<std::size_t>(count)});
    }
    static void inverse(sqlite3_context* context, int count, sqlite3_value** arguments) {
        if (State* state = present(context)) state->remove(context, {arguments, static_cast<std::size_t>(count)});
    }
    static void value(sqlite3_context* context) {
        if (State* state = present(context)) state->show(context);
    }
    static void finish(sqlite3_context* context) {
        value(context);
        delete present(context);
        if (State** held = slot(context, false)) *held = nullptr;
    }
};

template <class State>
Status add_aggregate(sqlite3* db, Warnings* warnings, const char* name, std::initializer_list<int> argument_counts) {
    using Calls = AggregateCalls<State>;
    constexpr int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;
    for (const int count : argument_counts) {
        const int code = sqlite3_create_window_function(db, name, count, flags, warnings, Calls::step, Calls::finish,
                                                        Calls::value, Calls::inverse, nullptr);
        if (code != SQLITE_OK) return error_of(db, code, "register function");
    }
    return {};
}

using SampleCovariance = Moments<Spread::covariance, true>;
using PopulationCovariance = Moments<Spread::covariance, false>;
using SampleDeviation = Moments<Spread::deviation, true>;
using PopulationDeviation = Moments<Spread::deviation, false>;
using Correlation = Moments<Spread::correlation, false>;
using FirstRow = PickedRow<false, false>;
using LastRow = PickedRow<true, false>;
using LeastRow = PickedRow<false, true>;
using GreatestRow = PickedRow<true, true>;

}  // namespace

Status register_aggregate_functions(sqlite3* db, Warnings* warnings) {
    TRY(add_aggregate<Percentile<Rank::continuous>>(db, warnings, "median", {1}));
    TRY(add_aggregate<Percentile<Rank::continuous>>(db, warnings, "percentile_cont", {2, 3}));
    TRY(add_aggregate<Percentile<Rank::discrete>>(db, warnings, "percentile_disc", {2, 3}));
    TRY(add_aggregate<Percentile<Rank::discrete_real>>(db, warnings, "approx_quantile", {2}));
    TRY(add_aggregate<MostFrequent>(db, warnings, "mode", {1}));
    TRY(add_aggregate<SampleCovariance>(db, warnings, "var_samp", {1}));
    TRY(add_aggregate<SampleCovariance>(db, warnings, "covar_samp", {2}));
    TRY(add_aggregate<PopulationCovariance>(db, warnings, "var_pop", {1}));
    TRY(add_aggregate<PopulationCovariance>(db, warnings, "covar_pop", {2}));
    TRY(add_aggregate<SampleDeviation>(db, warnings, "stddev_samp", {1}));
    TRY(add_aggregate<PopulationDeviation>(db, warnings, "stddev_pop", {1}));
    TRY(add_aggregate<Correlation>(db, warnings, "corr", {2}));
    TRY(add_aggregate<FirstRow>(db, warnings, "first", {-1}));
    TRY(add_aggregate<LastRow>(db, warnings, "last", {-1}));
    TRY(add_aggregate<LeastRow>(db, warnings, "arg_min", {-1}));
    TRY(add_aggregate<GreatestRow>(db, warnings, "arg_max", {-1}));
    TRY(add_aggregate<OnlyRow>(db, warnings, "weir_only", {1}));
    return add_aggregate<OrderedJoin>(db, warnings, "weir_join", {-1});
}

}  // namespace weir::store::detail

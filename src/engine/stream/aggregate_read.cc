#include "record/exact_number.h"
#include "store/exact_sum.h"
#include "store/hll.h"
#include "stream/detail/aggregate.h"
#include "stream/detail/aggregate_value.h"
#include "stream/detail/sketch.h"
#include "stream/spread.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>

namespace weir::stream::detail {

namespace {

using store::Value;

// As SQLite's own arithmetic has it. An error, as its sum() gives, would stop the view; NULL would say "no events".
Value whole_sum(int128 whole) {
    if (whole < int128{INT64_MIN} || whole > int128{INT64_MAX}) return Value::of(static_cast<double>(whole));
    return Value::of(static_cast<std::int64_t>(whole));
}

// Rounded once, as a query's (store/aggregate_functions.cc).
Value exact_sum_of(const PlannedAggregate& aggregate, Accumulators from) {
    constexpr std::array<std::uint64_t, store::near_limbs> none{};
    const std::uint64_t* words = from.words + aggregate.word;
    const std::uint64_t n = words[0];
    if (n == 0) return Value::null();
    const bool is_average = aggregate.kind == Aggregate::avg;
    int128 whole = 0;
    if (aggregate.shape == Shape::sum_whole) whole = read128(words + 1);
    if (aggregate.shape == Shape::exact_value) whole = read128(words + 2);
    const bool has_reals =
        aggregate.shape == Shape::exact_real || (aggregate.shape == Shape::exact_value && words[1] > 0);
    if (!has_reals && !is_average) return whole_sum(whole);
    const std::uint64_t* near = has_reals ? words + (aggregate.shape == Shape::exact_real ? 1 : 4) : none.data();
    const std::string_view far = has_reals ? std::string_view(from.texts[aggregate.text]) : std::string_view();
    const double sum = store::read_sum(near, far, whole, is_average ? n : 1);
    return std::isnan(sum) ? Value::null() : Value::of(sum);
}

// Of a view whose sums are not exact.
Value sum_of(const PlannedAggregate& aggregate, const std::uint64_t* words, std::uint32_t partitions) {
    const std::uint64_t n = words[0];
    if (n == 0) return Value::null();
    const bool has_whole = aggregate.shape != Shape::sum_real;
    const bool has_real = aggregate.shape != Shape::sum_whole;
    const std::uint64_t* whole_words = aggregate.shape == Shape::sum_whole ? words + 1 : words + 2;
    const std::uint64_t* real_words = aggregate.shape == Shape::sum_real ? words + 1 : words + 4;
    const int128 whole = has_whole ? read128(whole_words) : int128{0};
    const bool is_real = aggregate.shape == Shape::sum_real || (has_real && words[1] > 0);

    double real = static_cast<double>(whole);
    if (is_real) {
        double reals = 0;
        for (std::uint32_t p = 0; p < partitions; ++p)
            reals += std::bit_cast<double>(real_words[p]);
        real = has_whole ? real + reals : reals;
    }
    if (aggregate.kind == Aggregate::avg) real /= static_cast<double>(n);
    if (aggregate.kind == Aggregate::avg || is_real) return std::isnan(real) ? Value::null() : Value::of(real);
    return whole_sum(whole);
}

Value spread_of(const PlannedAggregate& aggregate, Accumulators from) {
    const bool is_sample = aggregate.kind == Aggregate::var_samp || aggregate.kind == Aggregate::stddev_samp;
    const bool is_variance = aggregate.kind == Aggregate::var_samp || aggregate.kind == Aggregate::var_pop;
    const auto variance = variance_of(from.words + aggregate.word, from.texts + aggregate.text, is_sample);
    if (!variance) return Value::null();
    return Value::of(is_variance ? *variance : std::sqrt(*variance));
}

// The part of a sum that is of REALs.
void merge_reals(const AggregateLayout& layout, const std::uint64_t* from, const std::string* from_texts,
                 std::uint64_t* to, std::string* to_texts) {
    if (layout.exact_sums) return store::add_sum(from, *from_texts, to, *to_texts);
    for (std::uint32_t p = 0; p < layout.partitions; ++p)
        add_real(to[p], std::bit_cast<double>(from[p]));
}

// Of this aggregate's words and texts. `to` and `to_texts` are a copy of the first set and become the merged one.
void merge_one(const AggregateLayout& layout, const PlannedAggregate& aggregate, const std::uint64_t* from,
               const std::string* from_texts, std::uint64_t* to, std::string* to_texts) {
    const bool is_min = aggregate.kind == Aggregate::min;
    switch (aggregate.shape) {
        case Shape::count_rows:
        case Shape::count_column:
        case Shape::count_value:
        case Shape::distinct:  // the second set counts what the first one does not hold
            to[0] += from[0];
            return;
        case Shape::sum_whole:
            to[0] += from[0];
            add128(to + 1, read128(from + 1));
            return;
        case Shape::sum_real:
        case Shape::exact_real:
            to[0] += from[0];
            return merge_reals(layout, from + 1, from_texts, to + 1, to_texts);
        case Shape::sum_value:
        case Shape::exact_value:
            to[0] += from[0];
            to[1] += from[1];
            add128(to + 2, read128(from + 2));
            return merge_reals(layout, from + 4, from_texts, to + 4, to_texts);
        case Shape::sum_decimal: {
            record::DecimalSum sum(*to_texts);
            sum.add(*from_texts);
            to[0] += from[0];
            *to_texts = sum.encode();
            return;
        }
        case Shape::extreme_whole:
        case Shape::extreme_real: {
            if (from[0] == 0) return;
            const auto value = [&](std::uint64_t bits) {
                return aggregate.shape == Shape::extreme_whole ? Value::of(static_cast<std::int64_t>(bits))
                                                               : Value::of(std::bit_cast<double>(bits));
            };
            if (to[0] == 0 || replaces_extreme(is_min, value(from[1]), value(to[1]))) std::copy_n(from, 2, to);
            return;
        }
        case Shape::extreme_value:
            if (from[0] == 0 || !replaces_extreme(is_min, held_value(from[0], from[1], *from_texts),
                                                  held_value(to[0], to[1], *to_texts)))
                return;
            std::copy_n(from, 2, to);
            *to_texts = *from_texts;
            return;
        case Shape::position_number:
        case Shape::position_value:
            if (from[0] == 0 || !replaces_position(aggregate.kind == Aggregate::first, to, held_position(from))) return;
            std::copy_n(from, position_words, to);
            if (aggregate.shape == Shape::position_value) *to_texts = *from_texts;
            return;
        case Shape::argument: {
            const Value by = held_value(from[position_words], from[position_words + 1], from_texts[1]);
            const bool is_max = aggregate.kind == Aggregate::arg_max;
            if (from[0] == 0 ||
                !replaces_argument(is_max, aggregate.takes_latest, by, held_position(from), to, to_texts[1]))
                return;
            std::copy_n(from, argument_words, to);
            std::copy_n(from_texts, 2, to_texts);
            return;
        }
        case Shape::sketch:
            return merge_sketches(from, *from_texts, to, *to_texts);
        case Shape::hll:
            return store::merge_hlls(*from_texts, *to_texts);
        case Shape::spread:
            return merge_spreads(from, from_texts, to, to_texts);
        case Shape::percentiles:
            return merge_percentiles(from, from_texts, to, to_texts);
    }
}

Value read_one(const AggregateLayout& layout, const PlannedAggregate& aggregate, Accumulators from) {
    const std::uint64_t* words = from.words + aggregate.word;
    const std::string* texts = from.texts + aggregate.text;
    switch (aggregate.shape) {
        case Shape::count_rows:
        case Shape::count_column:
        case Shape::count_value:
        case Shape::distinct:
            return Value::of(static_cast<std::int64_t>(words[0]));
        case Shape::sum_whole:
        case Shape::sum_real:
        case Shape::sum_value:
        case Shape::exact_real:
        case Shape::exact_value:
            return layout.exact_sums ? exact_sum_of(aggregate, from) : sum_of(aggregate, words, layout.partitions);
        case Shape::sum_decimal:
            return words[0] != 0 && record::DecimalSum(*texts).total() ? Value::of(std::string_view(*texts))
                                                                       : Value::null();
        case Shape::extreme_whole:
            return words[0] == 0 ? Value::null() : Value::of(static_cast<std::int64_t>(words[1]));
        case Shape::extreme_real:
            return words[0] == 0 ? Value::null() : Value::of(std::bit_cast<double>(words[1]));
        case Shape::extreme_value:
            return held_value(words[0], words[1], *texts);
        case Shape::position_number:
            return held_value(words[0], words[4], {});
        case Shape::position_value:
        case Shape::argument:
            return held_value(words[0], words[4], *texts);
        case Shape::sketch:
            return words[0] == 0 ? Value::null() : Value::of(quantile_of(words, *texts, aggregate.quantile));
        case Shape::hll:
            return store::hll_value(*texts);
        case Shape::spread:
            return spread_of(aggregate, from);
        case Shape::percentiles:
            break;
    }
    const auto rank = aggregate.kind == Aggregate::percentile_cont ? store::Rank::continuous : store::Rank::discrete;
    return read_percentile(words, texts, rank, aggregate.quantile);
}

}  // namespace

void read_aggregates(const AggregateLayout& layout, Accumulators from, std::vector<Value>& values) {
    for (const PlannedAggregate& aggregate : layout.aggregates)
        values.push_back(read_one(layout, aggregate, from));
}

void merge_aggregates(const AggregateLayout& layout, Accumulators a, Accumulators b, MergedAccumulators& out) {
    out.words.assign(a.words, a.words + layout.words);
    out.texts.assign(a.texts, a.texts + layout.texts);
    for (const PlannedAggregate& aggregate : layout.aggregates) {
        if (aggregate.is_shared) continue;
        merge_one(layout, aggregate, b.words + aggregate.word, b.texts + aggregate.text,
                  out.words.data() + aggregate.word, out.texts.data() + aggregate.text);
    }
}

}  // namespace weir::stream::detail

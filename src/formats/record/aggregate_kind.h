// The aggregates of views: sql/ reads them, and stream/ computes them.
#pragma once

#include <cstdint>

namespace weir::record {

// Numbers stand in stored state: new ones come last.
enum class AggregateKind : std::uint8_t {
    count_star,
    count,
    sum,
    min,
    max,
    avg,
    count_distinct,
    first,
    last,
    arg_max,
    arg_min,
    approx_quantile,
    var_samp,
    var_pop,
    stddev_samp,
    stddev_pop,
    percentile_cont,  // also median(x)
    percentile_disc,
    hll,
    hll_merge,
};

// Whether it gives a sketch of distinct values (store/hll.h).
constexpr bool gives_hll(AggregateKind kind) {
    return kind == AggregateKind::hll || kind == AggregateKind::hll_merge;
}
// Whether it tells values apart as DISTINCT does.
constexpr bool takes_distinct(AggregateKind kind) {
    return kind == AggregateKind::count_distinct || kind == AggregateKind::hll;
}
// Whether it is a percentile, exact or not.
constexpr bool is_quantile(AggregateKind kind) {
    return kind == AggregateKind::approx_quantile || kind == AggregateKind::percentile_cont ||
           kind == AggregateKind::percentile_disc;
}
// Whether it is a variance or a standard deviation.
constexpr bool is_spread(AggregateKind kind) {
    return kind >= AggregateKind::var_samp && kind <= AggregateKind::stddev_pop;
}

}  // namespace weir::record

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
};

}  // namespace weir::record

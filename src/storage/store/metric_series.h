// Tells the series of metrics apart by a hash of 64 bits. Column files store it, so it must never change.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace weir::store {

// `point` is the JSON that OTLP or remote write stores. The hash covers the metric's name and type, its scope, and its
// resource and attributes in any order. It leaves out the label le, so the buckets of one histogram share it. The start
// time of a cumulative point counts too, because it tells apart processes with the same resource, and the runs of one.
// Nothing: the text is not such a point.
std::optional<std::int64_t> metric_series_of(std::string_view point);

}  // namespace weir::store

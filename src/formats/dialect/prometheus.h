// Prometheus remote write, version 1. Each sample becomes one event, in the shape of an OpenTelemetry data point:
//
//   hits_total{job="shop"} 7 1700000000000
//   {"timestamp":"2023-...Z","value":7.0,"type":"sum","temporality":"cumulative","monotonic":true,
//    "event_type":"hits_total","scope":"prometheus","key":"shop","attributes":{"job":"shop"},"event_id":"..."}
//
// Types arrive in other requests or never, so the name says whether it is a counter. Metadata and exemplars are
// skipped. The manual says what stale markers, NaN and native histograms become (telemetry.md).
#pragma once

#include "base/result.h"
#include "record/translated.h"

#include <cstddef>
#include <string_view>

namespace weir::dialect {

// `request` is decompressed. A sample or a series that cannot be read becomes a dead letter. If the list of series
// cannot, the whole request does. Errors: too_large (more than `bytes_max` as JSON).
Result<record::Translated> read_prometheus(std::string_view request, std::size_t bytes_max);

}  // namespace weir::dialect

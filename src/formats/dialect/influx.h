// InfluxDB's line protocol, versions 1 and 2. Each point becomes one event:
//
//   cpu,host=a idle=97.5,cores=8i 1700000000000000000
//   {"event_type":"cpu","tags":{"host":"a"},"fields":{"idle":97.5,"cores":8},"timestamp":"2023-...Z","event_id":"..."}
//
// InfluxDB overwrites a point that it gets twice, so senders retry freely. That is why event_id is a hash of the line.
// A point without a time gets the server's, and has no id: the same line is a new point each time.
#pragma once

#include "base/result.h"
#include "record/translated.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace weir::dialect {

// Nanoseconds of the unit that the parameter `precision` names.
std::optional<std::int64_t> influx_unit_ns(std::string_view precision);

// Errors: too_large (more than `bytes_max` as JSON).
Result<record::Translated> read_influx(std::string_view body, std::int64_t unit_ns, std::int64_t now_ms,
                                       std::size_t bytes_max);

}  // namespace weir::dialect

// The export requests of OTLP/HTTP. Each log record, span and data point becomes one event, with its scope and the
// attributes of its resource. The manual lists the members (telemetry.md).
#pragma once

#include "base/result.h"
#include "record/translated.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace weir::dialect {

enum class Signal : std::uint8_t { logs, traces, metrics };
enum class OtlpEncoding : std::uint8_t { protobuf, json };

// A record that cannot be read becomes a dead letter. If anything around the records cannot, the whole body does.
// Errors: too_large (more than `bytes_max` as JSON).
Result<record::Translated> read_otlp(std::string_view body, Signal signal, OtlpEncoding encoding,
                                     std::size_t bytes_max);

}  // namespace weir::dialect

// DEFAULT now(). The time is written into an event before it is stored, so every replica and every replay reads the
// same value. An event that has its values stays as it is, so these functions can be applied twice.
#pragma once

#include "base/result.h"
#include "record/json.h"
#include "record/schema.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace weir::record {

inline constexpr std::string_view now_default = "now()";  // as Column::default_sql

inline bool has_now_default(const Column& column) {
    return column.default_sql == now_default;
}
bool has_now_defaults(const Schema& schema);

// Returns the body with the time in each event that lacks it. Anything but JSON objects stays for the decoder to
// reject. Errors: too_large.
Result<std::string> with_now_defaults(const Schema& schema, BodyShape shape, std::string_view body, std::int64_t now_ms,
                                      std::size_t bytes_max);

}  // namespace weir::record

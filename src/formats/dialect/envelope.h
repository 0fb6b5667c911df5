// JSON envelopes, such as Telegraf's {"metrics":[...]}: each element of an array in them is one event.
#pragma once

#include "base/result.h"
#include "record/json_look_up.h"
#include "record/translated.h"

#include <cstddef>
#include <string_view>
#include <vector>

namespace weir::dialect {

// `body` holds any number of envelopes, and has JsonDecoder::padding_bytes of capacity after its end. An envelope that
// is not JSON, or has no array at `path`, becomes a dead letter. Errors: too_large (more than `bytes_max`).
Result<record::Translated> read_envelopes(std::string_view body, const std::vector<record::JsonStep>& path,
                                          std::size_t bytes_max);

}  // namespace weir::dialect

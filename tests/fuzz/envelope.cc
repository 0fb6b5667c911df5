// Any bytes as envelopes with an array at $.metrics.
#include "dialect/envelope.h"

#include "translated.h"

#include <cstddef>
#include <cstdint>
#include <string>

using namespace weir;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const std::size_t bytes_max = fuzz::translation_bytes_max(data[0]);
    std::string body(reinterpret_cast<const char*>(data) + 1, size - 1);
    body.reserve(body.size() + record::JsonDecoder::padding_bytes);
    fuzz::require_events(dialect::read_envelopes(body, {{.name = "metrics"}}, bytes_max), bytes_max);
    return 0;
}

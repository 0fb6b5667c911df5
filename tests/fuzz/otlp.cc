// Any bytes as an OTLP request. The first byte picks the signal and the encoding.
#include "dialect/otlp.h"

#include "translated.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

using namespace weir;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const std::size_t bytes_max = fuzz::translation_bytes_max(data[0]);
    const std::string_view body(reinterpret_cast<const char*>(data) + 1, size - 1);
    const auto signal = static_cast<dialect::Signal>(data[0] % 3);
    const auto encoding = static_cast<dialect::OtlpEncoding>(data[0] / 3 % 2);
    fuzz::require_events(dialect::read_otlp(body, signal, encoding, bytes_max), bytes_max);
    return 0;
}

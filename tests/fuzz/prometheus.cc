// Any bytes as a decompressed request of Prometheus remote write. The first byte picks the limit.
#include "dialect/prometheus.h"

#include "translated.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

using namespace weir;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const std::size_t bytes_max = fuzz::translation_bytes_max(data[0]);
    const std::string_view body(reinterpret_cast<const char*>(data) + 1, size - 1);
    fuzz::require_events(dialect::read_prometheus(body, bytes_max), bytes_max);
    return 0;
}

// Any bytes as line protocol. The first byte picks the precision.
#include "dialect/influx.h"

#include "translated.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

using namespace weir;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const std::size_t bytes_max = fuzz::translation_bytes_max(data[0]);
    const std::string_view body(reinterpret_cast<const char*>(data) + 1, size - 1);
    fuzz::require_events(dialect::read_influx(body, data[0] % 2 == 0 ? 1 : 1'000'000, 0, bytes_max), bytes_max);
    return 0;
}

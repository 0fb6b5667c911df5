// Any bytes as a decompressed request of Loki's push. The first byte picks the encoding and the limit.
#include "dialect/loki.h"

#include "translated.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

using namespace weir;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const std::size_t bytes_max = fuzz::translation_bytes_max(data[0]);
    const std::string_view body(reinterpret_cast<const char*>(data) + 1, size - 1);
    const auto read = data[0] % 2 == 0 ? dialect::read_loki_protobuf : dialect::read_loki_json;
    fuzz::require_events(read(body, bytes_max, ""), bytes_max);
    return 0;
}

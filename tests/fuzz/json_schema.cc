// Any bytes as a JSON Schema and an event (schema_input.h).
#include "schema_input.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    return weir::fuzz::feed_schema(weir::schemas::Type::json, data, size);
}

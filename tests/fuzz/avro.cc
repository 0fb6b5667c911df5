// Any bytes as an Avro schema and a value (schema_input.h).
#include "schema_input.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    return weir::fuzz::feed_schema(weir::schemas::Type::avro, data, size);
}

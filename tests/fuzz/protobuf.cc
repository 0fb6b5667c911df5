// Any bytes as a .proto file and a message (schema_input.h).
#include "schema_input.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    return weir::fuzz::feed_schema(weir::schemas::Type::protobuf, data, size);
}

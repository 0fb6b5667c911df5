// Any bytes as a request to the Kafka port, and as a member's subscription or assignment. What is read without a
// mistake must not depend on bytes after it.
#include "kafka/detail/consumer_bytes.h"
#include "kafka/requests.h"
#include "require.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using weir::fuzz::require;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    if (const auto topics = weir::kafka::subscribed_topics(bytes)) require(topics->size() <= size);
    if (const auto topics = weir::kafka::assigned_partitions(bytes)) require(topics->size() <= size);
    require(weir::kafka::owned_partitions(bytes).size() <= size);
    const auto request = weir::kafka::parse_request(bytes);
    if (!request) return 0;
    const weir::kafka::RequestHeader& header = request.value().header;
    require(request.value().action != nullptr);
    require(header.is_offered() || header.api->key == weir::kafka::Key::api_versions);
    const std::string longer = std::string(bytes) + "\xff";
    require(weir::kafka::parse_request(longer).has_value());
    return 0;
}

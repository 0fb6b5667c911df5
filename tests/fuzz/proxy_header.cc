// Any bytes as the start of a connection from a proxy. A header must end within the bytes, and must not depend on what
// follows it or on how much of it has arrived.
#include "net/proxy_header.h"

#include "require.h"

#include <cstddef>
#include <cstdint>
#include <string_view>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using weir::fuzz::require;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    const auto header = weir::net::parse_proxy_header(bytes);
    if (!header) return 0;
    const std::size_t end = header.value().size;
    if (end == 0) {
        require(size < weir::net::proxy_header_bytes_max);
        return 0;
    }
    require(end <= size);
    require(weir::net::begins_proxy_header(bytes));
    require(weir::net::parse_proxy_header(bytes.substr(0, end)).value().size == end);
    require(weir::net::parse_proxy_header(bytes.substr(0, end - 1)).value().size == 0);
    return 0;
}

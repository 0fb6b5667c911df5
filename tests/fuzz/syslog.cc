// Any bytes as what a syslog sender writes to its connection. Every line that is made of them must be a JSON object
// with a message to a parser that is not ours, and the lines must not depend on how the bytes are cut into reads. The
// first byte picks the size of the pieces.
#include "require.h"
#include "tcp/detail/framer.h"

#include <simdjson.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace {

using weir::fuzz::require;

std::string events_of(std::string_view bytes, std::size_t step) {
    const weir::tcp::Arrival arrival{"10.0.0.1", "2026-03-01T00:00:00.000Z"};
    weir::tcp::Framer framer(weir::tcp::Format::syslog);
    std::string out;
    for (std::size_t at = 0; at < bytes.size(); at += step)
        framer.put(bytes.substr(at, step), arrival, out);
    framer.finish(false, arrival, out);
    return out;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
    const std::string events = events_of(bytes, weir::limits::mib);
    require(events == events_of(bytes, 1 + data[0] % 32));
    simdjson::dom::parser parser;
    for (std::size_t at = 0; at < events.size();) {
        const std::size_t end = events.find('\n', at);
        require(end != std::string::npos);
        const std::string_view line = std::string_view(events).substr(at, end - at);
        at = end + 1;
        if (!simdjson::validate_utf8(line.data(), line.size())) continue;  // it becomes a dead letter
        simdjson::dom::object event;
        require(parser.parse(line.data(), line.size()).get(event) == simdjson::SUCCESS);
        require(event["message"].is_string() && event["timestamp"].is_string());
    }
    return 0;
}

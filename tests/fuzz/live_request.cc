// Any bytes as a cursor, a place to begin at, and a message of /v1/ws. A cursor that is read is written so that it
// is the same; a
// message that is taken has names and numbers within their bounds.
#include "http/live/live_request.h"

#include "base/limits.h"
#include "query/events.h"
#include "require.h"
#include "sql/statement.h"

#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::fuzz;
using namespace weir::http;

namespace {}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    if (const auto cursor = query::Cursor::parse(text)) {
        // But for zeros in front it is written as it was read.
        const std::string written = cursor.value().text();
        require(written.size() <= text.size() && query::Cursor::parse(written).value().text() == written);
        const auto from = parse_stream_from(text);
        require(from.has_value() && from.value().kind == TailFrom::Kind::cursor);
    }
    if (const auto from = parse_stream_from(text)) require(from.value().kind != TailFrom::Kind::index);
    if (const auto from = parse_view_from(text)) require(from.value().kind != TailFrom::Kind::cursor);
    std::uint64_t id = 1;
    const auto request = parse_ws_request(text, id);
    require(id < std::uint64_t{1} << 53);
    if (!request) {
        require(!request.error().detail.empty());
        return 0;
    }
    require(request.value().id == id);
    if (request.value().op == WsRequest::Op::credit) require(request.value().credit >= 0);
    if (request.value().op != WsRequest::Op::subscribe) return 0;
    const Subscribe& subscribe = request.value().subscribe;
    require(subscribe.credit >= 0 && subscribe.credit <= credit_max);
    if (subscribe.topic != Topic::metrics) require(sql::check_name(subscribe.name).has_value());
    require(subscribe.where.empty() || subscribe.topic == Topic::stream);
    return 0;
}

// Any bytes as what the pool and a worker say to each other, in any cuts: the frames are the same, and what a frame
// says is the same when it is written again. Both sides read here: a worker is not trusted, and reads what users wrote.
// The first byte picks the size of the pieces, the second the columns that rows are read with.
#include "query/wire.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

using namespace weir;
using namespace weir::query;

namespace {

void require(bool claim) {
    if (!claim) std::abort();
}

// A frame's bytes without the head.
std::string_view body_of(const std::string& frame) {
    return std::string_view(frame).substr(5);
}

// Any byte but 0 is true, and a request has only four flags.
bool is_read_as(char sent, char written) {
    return written == sent || (sent != 0 && written == 1) || written == (sent & 0x0f);
}

void check(const Frame& frame, std::size_t columns) {
    switch (frame.type) {
        case FrameType::hello:
            if (const auto hello = read_hello(frame.body)) require(body_of(hello_frame(hello.value())) == frame.body);
            return;
        case FrameType::query:
            if (const auto query = read_query(frame.body)) {
                const std::string again = query_frame(query.value());
                require(std::ranges::equal(frame.body, body_of(again), is_read_as));
                require(query_frame(read_query(body_of(again)).value()) == again);
            }
            return;
        case FrameType::columns:
            if (const auto read = read_columns(frame.body)) require(body_of(columns_frame(read.value())) == frame.body);
            return;
        case FrameType::spill:
        case FrameType::scan:  // one number
            return;
        case FrameType::done:
            if (const auto done = read_done(frame.body)) {
                const std::string again = done_frame(done.value().applied, done.value().truncated);
                require(read_done(body_of(again)).value().applied == done.value().applied);
            }
            return;
        case FrameType::error: {
            const Error error = decode_error(frame.body);
            const Error again = decode_error(body_of(error_frame(error)));
            require(again.code == error.code && again.position == error.position);
            require(error.detail.size() > 4096 || again.detail == error.detail);
            return;
        }
        case FrameType::part: {
            PartsReader parts;
            if (const auto part = parts.next(frame.body, columns)) {
                require(parts.is_amid_row() == (columns > 1 || !part.value().ends));
                require(body_of(part_frame(part.value())) == frame.body);
            }
            return;
        }
        case FrameType::rows: {
            RowsReader reader(frame.body, columns);
            std::vector<store::Value> values;
            for (std::size_t rows = 0;; ++rows) {
                const auto more = reader.next(values);
                if (!more || !more.value()) return;
                require(values.size() == columns && rows <= frame.body.size());
            }
        }
    }
}

std::string read(std::string_view bytes, std::size_t cut, std::size_t columns, bool looks) {
    FrameBuffer buffer;
    std::string seen;
    while (!bytes.empty()) {
        const std::size_t n = std::min(cut, bytes.size());
        std::memcpy(buffer.room(n), bytes.data(), n);
        buffer.received(n);
        bytes.remove_prefix(n);
        for (;;) {
            const auto frame = buffer.next();
            if (!frame) return seen + "!";
            if (!frame.value()) break;
            seen +=
                std::to_string(static_cast<int>(frame.value()->type)) + ":" + std::string(frame.value()->body) + ";";
            if (looks) check(*frame.value(), columns);
        }
    }
    return seen;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size < 2) return 0;
    const std::string_view bytes(reinterpret_cast<const char*>(data) + 2, size - 2);
    const std::size_t columns = 1 + data[1] % 4;
    const std::string whole = read(bytes, bytes.size() + 1, columns, true);
    require(whole == read(bytes, 1 + data[0] % 32, columns, false));
    require(whole == read(bytes, 1, columns, false));
    // As one frame's body, so that lengths need not be guessed.
    check({static_cast<FrameType>(1 + data[0] % 7), bytes}, columns);
    return 0;
}

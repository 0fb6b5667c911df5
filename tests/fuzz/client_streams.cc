// Any bytes as what the commands read: answers of a server over one connection, server-sent events, JSON, tables,
// access logs and lines of text. In any cuts they say the same. All but JSON become events that are JSON to nlohmann's
// parser, but for bytes that are no UTF-8. The first byte picks the size of the pieces.
#include "cli/client/event_stream.h"
#include "cli/client/pipe.h"
#include "cli/client/raw_json.h"
#include "cli/client/tail.h"
#include "cli/produce/event_format.h"
#include "require.h"

#include <nlohmann/json.hpp>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

using namespace weir;
using namespace weir::fuzz;
using namespace weir::cli;

namespace {

template <typename Feed>
void in_pieces(std::string_view bytes, std::size_t cut, const Feed& feed) {
    while (!bytes.empty()) {
        const std::string_view piece = bytes.substr(0, cut);
        bytes.remove_prefix(piece.size());
        if (!feed(piece)) return;
    }
}

std::string answers(std::string_view bytes, std::size_t cut) {
    AnswerParser parser;
    std::string seen;
    in_pieces(bytes, cut, [&](std::string_view piece) {
        parser.feed(piece);
        for (;;) {
            PipeAnswer answer;
            const auto whole = parser.next(answer);
            if (!whole) {
                seen += "!";
                return false;
            }
            if (!whole.value()) return true;
            require(answer.status >= 100 && answer.status <= 999);
            seen += std::to_string(answer.status) + (answer.closes ? "c" : "k") + std::to_string(answer.retry_after_s) +
                    ":" + answer.body + ";";
        }
    });
    return seen;
}

std::string events(std::string_view bytes, std::size_t cut) {
    ServerEventParser parser;
    std::string seen;
    in_pieces(bytes, cut, [&](std::string_view piece) {
        parser.feed(piece);
        for (;;) {
            const auto event = parser.next();
            require(event.has_value());
            if (!event.value()) return true;
            seen += event.value()->event + "\n" + event.value()->data + "\n" + parser.last_id() + ";";
            require(event.value()->event.find('\n') == std::string::npos);
        }
    });
    return seen;
}

std::string lines(EventFormat format, std::string_view bytes, std::size_t cut) {
    EventLines out;
    FormatReader reader({.format = format}, out);
    Status read;
    in_pieces(bytes, cut, [&](std::string_view piece) {
        read = reader.feed(piece);
        return read.has_value();
    });
    if (read) read = reader.finish();
    const LineBatch all = out.take(SIZE_MAX, SIZE_MAX, true);
    require(std::ranges::count(all.body, '\n') == static_cast<std::ptrdiff_t>(all.lines.size()));
    require(std::ranges::is_sorted(all.lines));
    return read ? all.body : all.body + "!" + read.error().detail;
}

void check_json(std::string_view text) {
    while (!text.empty()) {
        const std::string_view line = text.substr(0, text.find('\n'));
        text.remove_prefix(std::min(line.size() + 1, text.size()));
        if (line.empty() || line.front() == '!') continue;
        const std::string object(line);
        if (std::ranges::any_of(object, [](char c) { return static_cast<unsigned char>(c) >= 0x80; })) continue;
        const auto parsed = nlohmann::json::parse(object, nullptr, false);
        require(parsed.is_object());
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
    const std::size_t cut = 1 + data[0] % 16;
    const std::size_t whole = bytes.size() + 1;
    require(answers(bytes, whole) == answers(bytes, cut));
    require(events(bytes, whole) == events(bytes, cut));
    for (const EventFormat format : {EventFormat::ndjson, EventFormat::csv, EventFormat::combined, EventFormat::raw}) {
        const std::string made = lines(format, bytes, whole);
        require(made == lines(format, bytes, cut));
        if (format != EventFormat::ndjson) check_json(made);
    }
    (void)parse_tail_page(bytes);
    (void)parse_tail_event(bytes);
    (void)raw_members(bytes);
    (void)raw_items(bytes);
    (void)is_from(bytes);
    return 0;
}

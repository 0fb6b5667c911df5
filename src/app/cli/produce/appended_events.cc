#include "cli/produce/appended_events.h"

#include "cli/produce/event_input.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

namespace weir::cli {
namespace {

// Each line goes to the server as it stands, which keeps one that is no JSON as a dead letter.
Status add_json_lines(std::string_view bytes, std::optional<record::TextEncoding> encoding, EventLines& out) {
    std::string decoded;
    record::TextDecoder decoder(encoding);
    TRY(decoder.decode(bytes, decoded));
    TRY(decoder.finish(decoded));
    std::string_view text = decoded;
    for (std::int64_t number = 1; !text.empty(); number++) {
        const std::string_view line = text.substr(0, text.find('\n'));
        if (line.find_first_not_of(" \t\r") != std::string_view::npos) out.add(line, number);
        text.remove_prefix(std::min(line.size() + 1, text.size()));
    }
    return {};
}

}  // namespace

Result<connect::AppendedEvents> appended_events(const connect::Appended& piece, InputOptions options) {
    using record::TextEncoding;
    if (piece.lines_before == 0) TRY(refuse_binary_format(piece.text));
    const auto encoding =
        piece.lines_before == 0 && !options.encoding ? record::marked_encoding(piece.text) : options.encoding;
    if (encoding == TextEncoding::utf16_le || encoding == TextEncoding::utf16_be)
        return Error{Errc::corrupt, "a file in UTF-16 cannot be followed. Have it written in UTF-8"};
    if (options.format == EventFormat::combined && piece.lines_before == 0 && W3cLog::begins(piece.text))
        return Error{Errc::corrupt,
                     "a W3C log cannot be followed. Send each finished file with weir produce --format combined"};
    if (piece.is_table) options.format = EventFormat::csv;
    if (!piece.is_table && !options.encoding) options.encoding = TextEncoding::utf8;
    options.tells_layout = false;
    options.sends_bad_rows = true;

    connect::AppendedEvents read;
    const std::int64_t head_lines = std::ranges::count(piece.table_head, '\n');
    EventLines lines(head_lines + 1);
    FormatReader reader(options, lines, piece.path);
    if (options.format == EventFormat::ndjson) {
        TRY(add_json_lines(piece.text, options.encoding, lines));
    } else {
        TRY(reader.feed(piece.table_head + piece.text));
        TRY(reader.finish());
        read.notes = reader.take_notes();
    }
    LineBatch batch = lines.take(SIZE_MAX, SIZE_MAX, true);
    read.events = std::move(batch.body);
    for (const std::int64_t line : batch.lines)
        read.lines.push_back(line - head_lines + piece.lines_before);
    for (const auto& [reason, left] : lines.take_left_out()) {
        const std::int64_t first_line = left.first_line - head_lines + piece.lines_before;
        if (reason == bad_row_sent) {
            read.notes.push_back(bad_rows_note({left.count, first_line, left.why}));
            continue;
        }
        read.left_out += left.count;
        read.why_left_out += concat(read.why_left_out.empty() ? "" : "; ", left.count, " left out, first line ",
                                    first_line, ": ", left.why);
    }
    return read;
}

connect::Unpacked unpack_file(int descriptor, const std::string& name) {
    const auto input = std::make_shared<EventInput>(EventInput::of_descriptor(descriptor, name));
    return [input] { return input->read_unpacked(); };
}

}  // namespace weir::cli

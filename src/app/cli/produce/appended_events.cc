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
void add_json_lines(std::string_view text, EventLines& out) {
    for (std::int64_t number = 1; !text.empty(); number++) {
        const std::string_view line = text.substr(0, text.find('\n'));
        if (line.find_first_not_of(" \t\r") != std::string_view::npos) out.add(line, number);
        text.remove_prefix(std::min(line.size() + 1, text.size()));
    }
}

// A piece has the beginning of its file only if it is the first one, or if it has a table's head or a mark.
Result<std::string> text_of_piece(const connect::Appended& piece, const InputOptions& options,
                                  std::vector<std::string>& notes) {
    using record::TextEncoding;
    const std::string bytes = piece.table_head + piece.text;
    const bool has_beginning = piece.lines_before == 0 || !piece.table_head.empty();
    const TextEncoding named = options.encoding.value_or(TextEncoding::utf8);
    const TextEncoding encoding = has_beginning ? record::marked_encoding(bytes).value_or(named) : named;
    if (record::is_utf16(encoding))
        return Error{Errc::corrupt, "a file in UTF-16 cannot be followed. Have it written in UTF-8"};
    record::TextDecoder decoder(named, record::TextDecoder::BadLines::pass, options.encoding_example);
    if (!has_beginning) decoder.begin_in_middle();
    std::string text;
    TRY(decoder.finish(text, bytes));
    if (decoder.bad_line() > 0) notes.push_back(bad_lines_note(encoding, options));
    return text;
}

}  // namespace

Result<connect::AppendedEvents> appended_events(const connect::Appended& piece, InputOptions options) {
    if (piece.lines_before == 0) TRY(refuse_binary_format(piece.text));
    connect::AppendedEvents read;
    const std::string text = TRY(text_of_piece(piece, options, read.notes));
    if (options.format == EventFormat::combined && piece.lines_before == 0 && W3cLog::begins(piece.text))
        return Error{Errc::corrupt,
                     "a W3C log cannot be followed. Send each finished file with weir produce --format combined"};
    if (piece.is_table) options.format = EventFormat::csv;
    options.tells_layout = false;
    options.sends_bad_rows = true;
    options.is_decoded = true;

    const std::int64_t head_lines = std::ranges::count(piece.table_head, '\n');
    EventLines lines(head_lines + 1);
    FormatReader reader(options, lines, piece.path);
    if (options.format == EventFormat::ndjson) {
        add_json_lines(text, lines);
    } else {
        TRY(reader.feed(text));
        TRY(reader.finish());
        for (std::string& note : reader.take_notes())
            read.notes.push_back(std::move(note));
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

#include "cli/produce/event_format.h"

#include "base/ascii.h"
#include "cli/console.h"
#include "cli/produce/access_log.h"
#include "record/colours.h"
#include "record/json_string.h"
#include "record/path.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

namespace weir::cli {
namespace {

constexpr const char* too_long = "as JSON longer than a request may be; not sent";

// A quiet pipe is settled every 20 ms, and a program may pause for longer than that within a stack trace.
constexpr int settles_until_joined = 50;
constexpr std::size_t first_line_feed_bytes = std::size_t{64} << 10;

using namespace std::string_view_literals;

struct BinaryFormat {
    std::string_view begins, contains;
    const char* name;
    const char* advice;
    bool can_be_named = false;  // as the format, and is then read
};

constexpr const char* convert_it = "Convert it to NDJSON or CSV";
constexpr const char* save_it = "Save it as .xlsx or CSV";
constexpr const char* name_parquet =
    "Give weir produce the file alone and not compressed, or give a source FORMAT PARQUET";
constexpr const char* name_xlsx = "Give weir produce the file alone with --format xlsx, or give a source FORMAT XLSX";
constexpr const char* unpack_it = "Unpack it, or compress it with gzip or zstd";

// The first that fits counts. Text can begin with PAR1 or ORC too, so each has a byte that text lacks.
constexpr auto binary_formats = std::to_array<BinaryFormat>({
    {"PAR1\x15", "", "a Parquet file", name_parquet, true},
    {"PAR1", "\0"sv, "a Parquet file", name_parquet, true},
    {"Obj\x01", "", "an Avro file", convert_it},
    {"ORC", "\0"sv, "an ORC file", convert_it},
    {"ARROW1\0"sv, "", "an Arrow file", convert_it},
    {"SQLite format 3\0"sv, "", "an SQLite database", convert_it},
    {"PK\x03\x04", "opendocument.spreadsheet", "an OpenDocument spreadsheet (.ods)", save_it},
    {"PK\x03\x04", "xl/", "an Excel workbook (.xlsx)", name_xlsx, true},
    {"PK\x03\x04", "", "a ZIP archive", unpack_it},
    {"\xd0\xcf\x11\xe0", "", "an Excel workbook (.xls) or another Office file", save_it},
    {"\xfd\x37zXZ", "", "an xz file", unpack_it},
    {"BZh", "1AY&SY", "a bzip2 file", unpack_it},
    {"\x04\x22\x4d\x18", "", "an LZ4 file", unpack_it},
    {"7z\xbc\xaf", "", "a 7z archive", unpack_it},
});

bool is_blank(std::string_view text) {
    return text.find_first_not_of(" \t\r\n") == std::string_view::npos;
}

// Only a regular file is looked into: what is read from a pipe is gone.
std::string head_of_file(const std::string& path) {
    std::error_code failure;
    if (!std::filesystem::is_regular_file(path, failure)) return {};
    std::string head(4096, ' ');
    std::ifstream(path, std::ios::binary).read(head.data(), static_cast<std::streamsize>(head.size()));
    return head;
}

bool begins_with_json(const std::string& path) {
    std::string head = head_of_file(path);
    // Without white space, byte order marks and the zeros of UTF-16.
    std::erase_if(head,
                  [](char c) { return static_cast<unsigned char>(c) <= ' ' || static_cast<unsigned char>(c) >= 0xBB; });
    return head.starts_with("{\"") || head.starts_with("{}") || head.starts_with("[{") || head == "[]";
}

// The column for the file's name is not filled by a field.
record::CsvColumns columns_of_file(const InputOptions& options) {
    record::CsvColumns columns = options.columns;
    if (options.names_file)
        std::erase_if(columns, [](const record::CsvColumn& one) { return one.name == file_member; });
    return columns;
}

// "fields separated by ';', decimal comma, header in line 3"
std::string layout_text(const record::CsvLayout& layout) {
    const std::string separator = layout.separator == '\t' ? "tabs" : concat("'", layout.separator, "'");
    std::string text = "fields separated by " + separator;
    if (layout.decimal_mark != 0) text += layout.decimal_mark == ',' ? ", decimal comma" : ", decimal point";
    if (!layout.has_header) return text + ", no header";
    return concat(text, ", header in line ", layout.header_line);
}

}  // namespace

Result<EventFormat> parse_event_format(std::string_view text) {
    if (text == "ndjson" || text == "json") return EventFormat::ndjson;
    if (text == "csv") return EventFormat::csv;
    if (text == "combined") return EventFormat::combined;
    if (text == "raw") return EventFormat::raw;
    if (text == "parquet") return EventFormat::parquet;
    if (text == "xlsx") return EventFormat::xlsx;
    return make_error(Errc::invalid_argument, "--format takes ndjson, csv, combined, raw, parquet or xlsx, not \"",
                      printable(text), "\"");
}

EventFormat event_format_of(const std::vector<std::string>& paths) {
    const auto names_table = [](std::string path) {
        path = lower_ascii(path);
        if (path.ends_with(".gz") || path.ends_with(".zst")) path.resize(path.rfind('.'));
        return path.ends_with(".csv") || path.ends_with(".tsv");
    };
    const bool are_tables = std::ranges::all_of(paths, names_table) && std::ranges::none_of(paths, begins_with_json);
    return !paths.empty() && are_tables ? EventFormat::csv : EventFormat::ndjson;
}

bool is_workbook(std::string_view bytes) {
    return bytes.starts_with("PK\x03\x04") && bytes.find("xl/") != std::string_view::npos;
}

std::optional<EventFormat> binary_format_of(const std::vector<std::string>& paths) {
    const auto is_parquet = [](const std::string& path) {
        return head_of_file(path).starts_with("PAR1\x15") || lower_ascii(path).ends_with(".parquet");
    };
    const auto is_xlsx = [](const std::string& path) {
        return is_workbook(head_of_file(path)) || lower_ascii(path).ends_with(".xlsx");
    };
    if (paths.empty()) return std::nullopt;
    if (std::ranges::all_of(paths, is_parquet)) return EventFormat::parquet;
    return std::ranges::all_of(paths, is_xlsx) ? std::optional(EventFormat::xlsx) : std::nullopt;
}

Status refuse_binary_format(std::string_view first) {
    const auto* const found = std::ranges::find_if(binary_formats, [first](const BinaryFormat& format) {
        return first.starts_with(format.begins) && first.find(format.contains) != std::string_view::npos;
    });
    if (found == binary_formats.end()) return {};
    const char* const why = found->can_be_named ? ", and not text. " : ", which Weirhouse does not read. ";
    return make_error(Errc::corrupt, "this is ", found->name, why, found->advice);
}

void set_format(InputOptions& options, EventFormat format) {
    options.format = format;
    if (!is_binary(format)) return;
    options.encoding = record::TextEncoding::utf8;
    options.is_decoded = true;
    options.table.separator = ',';
    options.table.has_number_cells = true;
    options.tells_layout = false;
}

record::TextDecoder decoder_for(const InputOptions& options) {
    using enum record::TextDecoder::BadLines;
    return record::TextDecoder(options.encoding, options.format == EventFormat::csv ? stop : pass,
                               options.encoding_example);
}

std::string bad_lines_note(record::TextEncoding encoding, const InputOptions& options) {
    return concat("lines that are not ", record::encoding_name(encoding), " become dead letters. ",
                  record::encoding_advice(options.encoding_example));
}

std::string bad_rows_note(const LeftOut& rows) {
    return concat(rows.count, rows.count == 1 ? " malformed row, in line " : " malformed rows, the first in line ",
                  rows.first_line, ": ", rows.why);
}

FormatReader::FormatReader(const InputOptions& options, EventLines& out, const std::string& file)
    : format_(is_table(options.format)    ? EventFormat::csv
              : is_binary(options.format) ? EventFormat::ndjson
                                          : options.format),
      out_(out),
      options_(options),
      decoder_(decoder_for(options)),
      json_(out),
      table_(options.table, columns_of_file(options), *this),
      ends_lines_at_cr_(format_ == EventFormat::combined),  // an access log escapes a CR within a line
      has_told_layout_(!options.tells_layout) {
    if (options.joins_lines) joiner_.emplace();
    out.add_members(options.names_file ? file : "", options.year);
    if (auto path = record::parse_path(options.each); path && !path.value().empty())
        out.take_elements(std::move(path).value());
}

Status FormatReader::take(std::string_view bytes, More more) {
    if (more == More::never) has_counts_to_tell_ = true;
    if (options_.is_decoded) return take_text(bytes, more);
    std::string text;
    Status decoded = more == More::soon    ? decoder_.decode(bytes, text)
                     : more == More::later ? decoder_.settle(text)
                                           : decoder_.finish(text);
    TRY(take_text(text, decoded ? more : More::soon));
    return decoded;
}

Status FormatReader::take_text(std::string_view text, More more) {
    const auto give_to = [&](auto& reader) -> Status {
        TRY(reader.feed(text));
        if (more == More::soon) return {};
        return more == More::later ? reader.settle() : reader.finish();
    };
    if (format_ == EventFormat::ndjson) return give_to(json_);
    if (format_ == EventFormat::csv) return give_to(table_);
    take_lines(text);
    // Progress bars also write a CR, so it ends lines only in a file that has no LF near its beginning.
    if (line_number_ == 1 && (more == More::never || line_.size() >= first_line_feed_bytes) &&
        std::string_view(line_).substr(0, first_line_feed_bytes).find('\r') != std::string_view::npos) {
        ends_lines_at_cr_ = true;
        take_lines(std::exchange(line_, {}));
    }
    if (more == More::never && (!line_.empty() || is_too_long_)) end_line();
    settles_ = more == More::later ? settles_ + 1 : 0;
    if (joiner_ && (more == More::never || settles_ >= settles_until_joined)) end_joined();
    return {};
}

Status FormatReader::take(const record::CsvRow& row) {
    if (row.line > joined_until_) joined_until_ = table_.open_quote_end();
    if (row.fault.empty()) {
        if (!row.json.empty()) out_.add(row.json, row.line, row.line <= joined_until_);
    } else if (options_.sends_bad_rows && !row.json.empty()) {
        out_.add(row.json, row.line, true);
        // A reader of appended rows does not count lines as the file does, so the line at the end is left off.
        out_.leave_out(bad_row_sent, row.line, table_.open_quote_end() > 0 ? "a quote is not closed" : row.fault);
    } else {
        out_.leave_out(row.json.empty() ? "too_large" : "bad_csv", row.line, concat(row.fault, "; not sent"));
    }
    return {};
}

void FormatReader::take_lines(std::string_view text) {
    while (!text.empty()) {
        if (std::exchange(is_behind_cr_, false) && text[0] == '\n') {
            text.remove_prefix(1);
            continue;
        }
        const std::size_t feed = ends_lines_at_cr_ ? text.find_first_of("\r\n") : text.find('\n');
        const std::string_view part = text.substr(0, feed);
        is_too_long_ = is_too_long_ || line_.size() + part.size() > EventLines::event_bytes_max;
        if (is_too_long_)
            line_.clear();
        else
            line_ += part;
        if (feed == std::string_view::npos) return;
        end_line();
        is_behind_cr_ = text[feed] == '\r';
        text.remove_prefix(feed + 1);
    }
}

void FormatReader::end_line() {
    std::string_view line = line_;
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (std::exchange(is_too_long_, false) || record::json_string_bytes(line) > EventLines::event_bytes_max) {
        out_.leave_out("too_large", line_number_, too_long);
    } else if (!joiner_) {
        add_line(line, line_number_);
    } else {
        const std::string plain = record::without_colours(line);
        if (!joiner_->continues(plain)) end_joined();
        if (joined_.empty()) joined_line_ = line_number_;
        append_all(joined_, joined_.empty() ? "" : "\n", plain);
    }
    line_.clear();
    ++line_number_;
}

void FormatReader::end_joined() {
    add_line(std::string_view(joined_).substr(0, joined_.find_last_not_of('\n') + 1), joined_line_);
    joined_.clear();
}

void FormatReader::add_line(std::string_view line, std::int64_t number) {
    if (is_blank(line)) return;
    if (format_ == EventFormat::combined) {
        if (w3c_.take_directive(line)) return;
        if (const auto event = w3c_.has_fields() ? w3c_.event(line) : access_log_event(line))
            out_.add(*event, number);
        else if (w3c_.has_fields())
            out_.leave_out("bad_line", number, "it does not have the fields that #Fields names; not sent");
        else
            out_.leave_out("bad_line", number, "not a line of an access log (combined); not sent");
        return;
    }
    std::string event = "{\"message\":";
    record::append_json_string(line, event);
    out_.add(event + '}', number);
}

std::vector<std::string> FormatReader::take_notes() {
    std::vector<std::string> notes;
    const record::TextEncoding encoding = decoder_.encoding();
    const auto layout = format_ == EventFormat::csv ? table_.layout() : std::nullopt;
    if (layout && !std::exchange(has_told_layout_, true))
        notes.push_back(concat(record::encoding_name(encoding), ", ", layout_text(*layout)));
    const bool passes_bad_lines = format_ != EventFormat::csv && !record::is_utf16(encoding);
    if (passes_bad_lines && decoder_.bad_line() > 0 && !std::exchange(has_told_bad_lines_, true))
        notes.push_back(concat("line ", decoder_.bad_line(), ": ", bad_lines_note(encoding, options_)));
    for (; table_notes_told_ < table_.notes().size(); ++table_notes_told_)
        notes.push_back(table_.notes()[table_notes_told_]);
    if (std::exchange(has_counts_to_tell_, false)) {
        for (record::CsvCount& count : table_.counts())
            notes.push_back(std::move(count.message));
    }
    return notes;
}

}  // namespace weir::cli

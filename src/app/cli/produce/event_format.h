// What `weir produce` makes of its input: text to JSON events.
//
//   ndjson     JSON, whatever its layout (json_events.h)
//   csv        a table with a header (record/csv.h)
//   combined   an access log of nginx, Apache, IIS or CloudFront (access_log.h)
//   raw        a line as {"message": "..."}; blank lines are none. Lines can be joined (multiline.h)
//   parquet    its rows come here as JSON lines (binary_rows.h)
//   xlsx       its rows come here as CSV
//
// Owner: one thread.
#pragma once

#include "base/result.h"
#include "cli/produce/access_log.h"
#include "cli/produce/event_lines.h"
#include "cli/produce/json_events.h"
#include "cli/produce/multiline.h"
#include "record/csv.h"
#include "record/text_encoding.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cli {

enum class EventFormat : std::uint8_t { ndjson, csv, combined, raw, parquet, xlsx };
constexpr bool is_table(EventFormat format) {
    return format == EventFormat::csv || format == EventFormat::xlsx;
}
constexpr bool is_binary(EventFormat format) {
    return format == EventFormat::parquet || format == EventFormat::xlsx;
}
Result<EventFormat> parse_event_format(std::string_view text);  // invalid_argument

// By the names of the files: csv if all end in .csv or .tsv, also before .gz or .zst; else ndjson.
EventFormat event_format_of(const std::vector<std::string>& paths);

// Returns parquet or xlsx if all the files are, by their names or by their first bytes.
std::optional<EventFormat> binary_format_of(const std::vector<std::string>& paths);
bool is_workbook(std::string_view bytes);

// Recognises binary files that people take for tables or archives of events, so that their bytes are never sent as
// text. `first`: the first bytes of a file. Errors: corrupt, which names the format and says what to do.
Status refuse_binary_format(std::string_view first);

struct InputOptions {
    EventFormat format = EventFormat::ndjson;
    std::optional<record::TextEncoding> encoding{};  // nullopt: UTF-8. A byte order mark wins
    record::CsvOptions table{};
    record::CsvColumns columns{};  // of the stream, for tables
    bool tells_layout = true;      // notes also name the encoding and the layout that were detected
    // A malformed row of a table is also given as an array of its fields, which the server keeps as a dead letter.
    bool sends_bad_rows = false;
    std::string each{};   // the path of an array whose elements are the events; "" or "$": there is none
    std::string sheet{};  // of a workbook; "": the first one
    bool joins_lines = false;
    bool names_file = false;
    std::string year{};  // for event times without a year (see record::TwelveMonths); empty if not given
    std::string encoding_example = "--encoding windows-1252";  // how the user names an encoding, for messages
    bool is_decoded = false;  // the input is UTF-8 already, except for lines that are to be rejected
};

// Sets the format, and for Parquet and xlsx what is known about the text that they become.
void set_format(InputOptions& options, EventFormat format);

// A table is refused whole if a line is not valid in its encoding. In other text, only that line is rejected.
record::TextDecoder decoder_for(const InputOptions& options);
std::string bad_lines_note(record::TextEncoding encoding, const InputOptions& options);

// The reason under which such rows are counted, although they are not left out, and the note about them.
inline constexpr const char* bad_row_sent = "bad_row_sent";
std::string bad_rows_note(const LeftOut& rows);

class FormatReader : private record::CsvSink {
  public:
    // Events go to `out`, which has to stay where it is, and so has this.
    FormatReader(const InputOptions& options, EventLines& out, const std::string& file = {});
    FormatReader(const FormatReader&) = delete;
    FormatReader& operator=(const FormatReader&) = delete;

    // The bytes of a file as they are. Errors: corrupt: nothing behind the place can be read.
    Status feed(std::string_view bytes) { return take(bytes, More::soon); }
    // Nothing more comes for a while: what waits to be understood has to be understood as it is.
    Status settle() { return take({}, More::later); }
    // The end of the file. Errors: as feed.
    Status finish() { return take({}, More::never); }

    // What people should know of how the file is read, since it was asked before: a line each.
    std::vector<std::string> take_notes();

  private:
    enum class More : std::uint8_t { soon, later, never };
    Status take(std::string_view bytes, More more);
    Status take_text(std::string_view text, More more);
    Status take(const record::CsvRow& row) override;
    void take_lines(std::string_view text);
    void end_line();
    void add_line(std::string_view line, std::int64_t number);
    void end_joined();

    const EventFormat format_;
    EventLines& out_;
    const InputOptions options_;
    record::TextDecoder decoder_;
    JsonEvents json_;
    record::CsvReader table_;
    std::string line_;  // raw, combined: begun and not ended
    bool ends_lines_at_cr_;
    bool is_too_long_ = false, is_behind_cr_ = false;
    std::int64_t line_number_ = 1;
    W3cLog w3c_;
    std::optional<LineJoiner> joiner_;
    std::string joined_;  // the lines of an event that may have more
    std::int64_t joined_line_ = 0;
    int settles_ = 0;                // since the last bytes
    std::int64_t joined_until_ = 0;  // the last line that an open quote reached
    bool has_told_layout_ = false, has_told_bad_lines_ = false, has_counts_to_tell_ = false;
    std::size_t table_notes_told_ = 0;
};

}  // namespace weir::cli

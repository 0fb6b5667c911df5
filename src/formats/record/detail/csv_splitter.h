// Text of a table to rows of fields: RFC 4180, and what else spreadsheets and databases write.
//
//   "a ""b"""   a field in quotes; spaces around the quotes do not count
//   a           spaces around a field without quotes do not count either
//   "a" b       text that begins with a quoted word keeps its quotes, unless it also ends in a quote
//
// Rows end in LF or CR LF, those of old Macs in CR alone. If a row spans lines and its quotes do not pair up, its first
// line is taken to lack a closing quote: the row is cut there, and the other lines are read again. Owner: one thread.
#pragma once

#include "base/result.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

struct CsvDialect {
    char separator = ',';
    bool has_cr_ends = false;
};

class CsvSplitter {
  public:
    CsvSplitter(CsvDialect dialect, std::int64_t first_line) : dialect_(dialect), line_(first_line) {}

    struct Field {
        std::string_view text;
        bool is_quoted = false;
    };
    // Takes bytes off the front of `text`, at most to the end of a row. True: a row is whole, and good until the next
    // call. Errors: corrupt, with the line (quotes that are escaped with a backslash; a row that is too long).
    Result<bool> next(std::string_view& text);
    // The last rows, one with each call. Errors: also a text that ends in the line of an open quote.
    Result<bool> finish();
    // Ends the row with its first line. False: it has no other. Errors: corrupt (too much was read again).
    Result<bool> cut();

    std::size_t size() const { return ends_.size(); }
    Field field(std::size_t i) const;
    bool is_blank() const { return text_.empty() && !has_quotes_; }  // no field has anything in it
    // Text stands behind a closing quote: nobody knows where the field ends.
    bool has_stray_text() const { return has_stray_text_; }
    // A field begins with a quoted word. That reading is right only if the row has the expected number of fields.
    bool has_quoted_word() const { return has_quoted_word_; }
    std::int64_t line() const { return row_line_; }          // in which the row begins
    std::int64_t uncut_line() const { return uncut_line_; }  // the last one of the row before it was cut; 0: it was not
    bool has_line_end() const { return raw_.ends_with('\n') || raw_.ends_with(line_end()); }
    std::size_t text_bytes() const { return text_.size(); }

    static constexpr std::size_t row_bytes_max = std::size_t{60} << 20;
    static constexpr std::size_t fields_max = 2000;  // of more only the first are kept, and one

  private:
    enum class At : std::uint8_t { begin, plain, quoted, quote_in_quoted, behind_quotes };
    struct End {
        std::size_t at = 0;
        bool is_quoted = false;
    };
    Result<bool> scan(std::string_view& text);
    char line_end() const { return dialect_.has_cr_ends ? '\r' : '\n'; }
    void begin_row();
    void end_field();
    void keep_quoted_word();
    Status take_plain(std::string_view& text);
    Status take_quoted(std::string_view& text);
    bool ends_row(char c) const { return c == '\n' || (c == '\r' && dialect_.has_cr_ends); }
    Error backslash() const;

    CsvDialect dialect_;
    At at_ = At::begin;
    bool is_new_ = true;         // the row before this one has ended
    bool has_return_ = false;    // a CR that may belong to the row's end
    bool is_behind_cr_ = false;  // the row ended in CR alone: an LF behind it is part of that
    bool has_quotes_ = false;    // of the row
    bool has_stray_text_ = false;
    bool has_quoted_word_ = false;  // of the row
    bool is_after_word_ = false;    // the present field begins with a quoted word
    std::string gap_;               // the spaces behind the present field's closing quote
    std::int64_t line_;             // of the next byte
    std::int64_t row_line_ = 1;
    std::int64_t backslash_line_ = 0;  // of the row's first quote behind a backslash; 0: none
    std::int64_t uncut_line_ = 0;
    std::string raw_;    // the row as it was written
    std::string again_;  // what was cut off a row; from again_at_ on, it comes before any new text
    std::size_t again_at_ = 0;
    std::size_t taken_bytes_ = 0, again_bytes_ = 0;  // in all
    std::size_t row_bytes_ = 0;
    std::size_t field_start_ = 0;
    std::string text_;       // of the row's fields, one behind the other
    std::vector<End> ends_;  // of the fields in it
};

}  // namespace weir::record

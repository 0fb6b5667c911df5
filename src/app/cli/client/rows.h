// A SQL answer's rows, and how they are shown: a table for people, JSON, NDJSON or CSV for programs.
#pragma once

#include "base/result.h"
#include "cli/console.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::cli {

enum class OutputFormat : std::uint8_t { table, json, ndjson, csv, excel, parquet };
// Also excel and parquet, which the server writes for the result of a statement. Errors: invalid_argument.
Result<OutputFormat> parse_result_format(std::string_view text);
// Errors: invalid_argument, lists the formats.
Result<OutputFormat> parse_output_format(std::string_view text);

struct Cell {
    enum class Kind : std::uint8_t { null, number, text, json } kind = Kind::null;
    std::string text;  // number, json (true, false, [..], {..}): the token as it was sent; text: unescaped
};
inline Cell text_cell(std::string text) {
    return {Cell::Kind::text, std::move(text)};
}
inline Cell number_cell(std::string token) {
    return {Cell::Kind::number, std::move(token)};
}
// NULL for an empty text, and for a negative number.
inline Cell known_text(const std::string& text) {
    return text.empty() ? Cell() : text_cell(text);
}
inline Cell known_number(std::int64_t value) {
    return value < 0 ? Cell() : number_cell(std::to_string(value));
}

struct RowSet {
    std::vector<std::string> names{};
    std::vector<std::string> types{};       // only of a server's answer
    std::vector<std::vector<Cell>> rows{};  // each as long as names
    bool truncated = false;
    std::string applied_index{};
    double elapsed_ms = 0;

    std::size_t column(std::string_view name) const;  // names.size(): there is none
};

// The body of POST /v1/sql. Errors: corrupt (not what the server promises).
Result<RowSet> parse_sql_answer(std::string_view body);

// The body of POST /v1/sql cut into sections while it comes, so that a long result takes the memory of one of them.
class AnswerSections {
  public:
    // Each may have so many rows, or the row that goes over `bytes_max`.
    AnswerSections(std::size_t rows_max, std::size_t bytes_max) : rows_max_(rows_max), bytes_max_(bytes_max) {}

    // Each full section goes to `take`, as an answer for parse_sql_answer(). False: `take` wants no more.
    using Take = std::function<bool(std::string_view section)>;
    bool feed(std::string_view piece, const Take& take);
    // The last one, with what is said of the whole, once all has been fed.
    std::string_view last() const { return text_; }

  private:
    std::size_t rows_max_;
    std::size_t bytes_max_;
    std::string text_;
    std::size_t head_bytes_ = 0;  // up to the first row
    std::size_t rows_ = 0;
    int depth_ = 0;
    int arrays_ = 0;  // of the answer's own: the columns, then the rows
    bool in_string_ = false;
    bool is_escaped_ = false;
    bool is_behind_section_ = false;
};

// A JSON object as one row, a column a member. Errors: corrupt (none).
Result<RowSet> parse_object(std::string_view text);

// Columns aligned, numbers to the right, control bytes escaped; cells wider than `cell_width_max` end in "…" (0:
// never cut). Rows wider than `line_width_max` (0: none is) are folded between two columns, all at the same ones.
std::string format_table(const RowSet& rows, int cell_width_max, int line_width_max = 0);
// Of a table that is printed in sections: those behind the first have no head, and its columns only get wider.
struct TableLayout {
    int line_width_max = 0;  // the caller's; the rest is the table's
    std::vector<int> width;
    std::vector<bool> to_the_right;
    std::vector<bool> begins_line;
};
std::string format_table(const RowSet& rows, int cell_width_max, TableLayout& layout);
// RFC 4180 with LF: a header, then the rows. NULL is empty, an empty text is "".
std::string format_csv(const RowSet& rows);
// One object a line, keys = column names.
std::string format_ndjson(const RowSet& rows);
// The same objects as one JSON array, `line_end` behind each.
std::string format_array(const RowSet& rows, std::string_view line_end = {});
// As `-o` asks: json is the array, and no cell of a table is cut.
std::string format_rows(const RowSet& rows, OutputFormat format, int line_width_max = 0);
// These return Exit::ok. `object`: a JSON object, which is one row in all formats but json.
Exit print_rows(const Console& console, const RowSet& rows, OutputFormat format);
Exit print_object(const Console& console, const std::string& object, OutputFormat format);

// Rows as text that go to a terminal in pieces: control bytes escaped, but for line ends and tabs.
class TerminalText {
  public:
    // Good until the next call.
    std::string_view shown(std::string_view piece);

  private:
    std::string text_;
    bool has_lead_ = false;  // the last piece ended in the first byte of what may be a control character of two
};

// A name as SQL wants it: in double quotes where it has more than letters, digits and '_'.
std::string sql_name(std::string_view name);

// The line of `text` that holds byte `position`, and a caret below it. "" where the position lies outside.
// `first_line`: number of the text's first line.
std::string point_at(std::string_view text, std::int64_t position, std::int64_t first_line);

}  // namespace weir::cli

// Tables as text to JSON events, one a row: what spreadsheets, databases, pandas and ERP systems save. Does no I/O.
//
// The header names the members. A header that is a column of the stream goes where that column reads it, and its values
// are written for the column's type; failing an exact match, letter case, spaces and underscores do not count. Columns
// without a name, and those whose name was there before, are left out (notes()).
//
//   empty                   absent; "" in quotes is empty text, unless the whole header is in quotes or the column is
//                           no text
//   12, -0.5, true, false   a number, a boolean; in a TEXT column text
//   0042, 5E10, all else    text, as it stands
//   1234,5                  1234.5, where the table has decimal commas
//   1.234,50  12 500        for INTEGER and REAL columns without the marks between thousands, where it is clear which
//                           mark is which; for these columns also +2, .5 and 1,5E-05
//   NULL, \N                absent, in an INTEGER, REAL, BOOLEAN or TIMESTAMP column
//
// Owner of a reader: one thread.
#pragma once

#include "base/result.h"
#include "record/schema.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

struct CsvOptions {
    std::optional<char> separator;           // nullopt: told by the rows: , ; | or a tab
    std::optional<char> decimal_mark;        // '.' or ','
    std::optional<std::int32_t> title_rows;  // above the header
    bool detects_all = false;                // also the decimal mark and title rows, where they are not given
};

struct CsvLayout {
    char separator = ',';
    char decimal_mark = 0;  // 0: no number shows it; then it is a point
    char number_mark = 0;   // the same for INTEGER and REAL columns, for which it is detected in any case
    bool has_cr_ends = false;
    std::int32_t header_row = 0;  // how many rows are above it, blank ones included
    std::int64_t header_line = 1;
};

// The columns of the stream that the events are for. None: the header's names are taken as they stand.
struct CsvColumn {
    std::string name;
    ColumnType type = ColumnType::text;
    std::vector<PathStep> path;
};
using CsvColumns = std::vector<CsvColumn>;
// None of an undeclared stream: its first events come before it has any.
CsvColumns csv_columns(const Schema& schema);

struct CsvRow {
    std::int64_t number = 0;  // of the row, where the header is row 0; blank rows count
    std::int64_t line = 1;    // of the text, in which it begins
    std::string_view json;    // the event; empty: a blank row
    std::string_view fault;  // why the row is no event; then `json` is an array of its fields, or empty if that is long
};

class CsvSink {
  public:
    virtual ~CsvSink() = default;
    virtual Status take(const CsvRow& row) = 0;  // an error ends the reading
};

class CsvReader {
  public:
    CsvReader(const CsvOptions& options, CsvColumns columns, CsvSink& sink);
    ~CsvReader();
    CsvReader(CsvReader&&) noexcept;
    CsvReader& operator=(CsvReader&&) = delete;

    // UTF-8 without a byte order mark. Rows come once the first 64 KiB are there, which tell the layout. Errors:
    // corrupt, naming the line, where what follows cannot be read either; those of the sink.
    Status feed(std::string_view text);
    // Nothing more comes for a while: the layout follows from what is there.
    Status settle();
    // Nothing more comes. Errors: as feed.
    Status finish();

    // nullopt: not known yet, or there is no header.
    std::optional<CsvLayout> layout() const;
    // What is left out or may be misread, for people: a sentence each. Later ones are appended.
    const std::vector<std::string>& notes() const;

    static constexpr std::size_t event_bytes_max = std::size_t{60} << 20;  // as JSON

  private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace weir::record

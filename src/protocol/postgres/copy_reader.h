// The input of COPY FROM, in pieces of any size, as rows of values (PostgreSQL's manual, COPY, "File Formats").
//
//   binary   signature:11 | flags:4 | size:4 and an extension | rows | -1:2      row   count:2 | values with their
//   sizes
//
// A value stays text, which its column reads, unless only PostgreSQL writes it that way.
#pragma once

#include "postgres/command.h"
#include "postgres/problem.h"
#include "record/text_encoding.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::postgres {

class CopyReader {
  public:
    CopyReader(CopyOptions options, std::vector<pgsql::Column> columns)
        : options_(std::move(options)),
          columns_(std::move(columns)),
          decoder_(options_.encoding, record::TextDecoder::BadLines::pass, encoding_example) {}

    // Both append the rows that are now whole to `values` (statement/packed_values.h). After an error, which names the
    // row, `values` may end within a row.
    Checked<> read(std::string_view bytes, std::string& values);
    Checked<> finish(std::string& values);

    std::int64_t rows() const { return rows_; }
    std::size_t held_bytes() const { return unread_.size(); }

  private:
    using Field = std::optional<std::string_view>;
    static constexpr std::string_view encoding_example = "COPY ... FROM STDIN (ENCODING 'windows-1252')";

    // Both return how many bytes of `unread_` they have used.
    Checked<std::size_t> read_lines(std::string& values);
    Checked<std::size_t> read_binary_rows(std::string& values);
    Checked<> read_line(std::string_view line, std::string& values);
    // Both stop at the delimiter or the line's end. The result is valid until the next call.
    Checked<Field> text_field(std::string_view line, std::size_t& at);
    Checked<Field> csv_field(std::string_view line, std::size_t& at);
    Problem fault(const char* state, std::string_view what) const;

    CopyOptions options_;
    std::vector<pgsql::Column> columns_;
    record::TextDecoder decoder_;  // not for the binary format
    std::string unread_, field_;
    std::size_t scanned_ = 0;                      // so much of `unread_` has no end of a line
    bool is_quoted_ = false, is_escaped_ = false;  // at that place
    bool is_past_header_ = false, has_ended_ = false;
    std::int64_t rows_ = 0;
};

}  // namespace weir::postgres

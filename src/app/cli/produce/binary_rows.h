// The rows of a Parquet file as JSON lines, or those of an Excel workbook as CSV. Owner: one thread.
#pragma once

#include "base/result.h"
#include "cli/produce/event_format.h"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cli {

class BinaryRows {
  public:
    // `format` is parquet or xlsx. Both read from the file's end first, so `descriptor` must be a regular file. It, or
    // `bytes`, must outlive the result. Errors: corrupt, io.
    static Result<BinaryRows> of_file(int descriptor, EventFormat format, const std::string& sheet);
    static Result<BinaryRows> of_bytes(std::string_view bytes, EventFormat format, const std::string& sheet);
    BinaryRows(BinaryRows&&) noexcept;
    BinaryRows& operator=(BinaryRows&&) = delete;
    ~BinaryRows();

    // Returns the next rows, or "" at the end. Errors: corrupt (also if the file unpacks to too much), io.
    Result<std::string> next();
    std::int64_t bytes_read() const;  // of the file, estimated from the rows
    // Returns a JSON object with the SQL types that a Parquet file states, or "".
    std::string types() const;
    // Returns the names of a workbook's sheets, beginning with the one that is read.
    std::vector<std::string> sheets() const;
    // Returns a sentence for each kind of value that was not read as it stands. It is complete at the end.
    std::vector<std::string> notes() const;

  private:
    struct State;
    explicit BinaryRows(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace weir::cli

// The rows of any Parquet file as JSON objects, one a line.
//
//   group, list, map    an object, an array, an object
//   decimal             a number with all its digits
//   timestamp, date     "2026-03-05T08:15:00.25Z", "2026-03-05"; a timestamp that is not in UTC has no Z
//   binary              base64, unless the file says that it is text, JSON or a UUID
//   NaN, infinity       null, with a note
//
// It holds a page of each column, and one row. Owner: one thread.
#pragma once

#include "base/result.h"
#include "parquet/reader.h"

#include <memory>
#include <string>
#include <vector>

namespace weir::parquet {

class JsonRows {
  public:
    // Errors: corrupt, and those of the source.
    static Result<JsonRows> open(Source source);
    JsonRows(JsonRows&&) noexcept;
    JsonRows& operator=(JsonRows&&) = delete;
    ~JsonRows();

    // Returns the next rows, some 64 KiB of them, or "" at the end. Errors: as open.
    Result<std::string> next();
    // Returns the share of the rows that next() has given, from 0 to 1.
    double progress() const;
    // Returns a JSON object with the SQL types of those top-level columns whose type the file states.
    std::string types() const;
    // Returns a sentence for each column that had values which JSON cannot hold.
    std::vector<std::string> notes() const;

  private:
    struct State;
    explicit JsonRows(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace weir::parquet

// FORMAT RECORDS: a whole record as one line of JSON, which a sink writes and a source reads back.
//
//   {"partition":0,"offset":7,"timestamp":1700000000000,"key":"k","headers":[["trace","a1"]],"value":"{\"n\":1}"}
//
// A key, a value and both parts of a header are a string if they are UTF-8, else {"base64":"..."}, or null.
#pragma once

#include "adapters/target.h"
#include "base/result.h"
#include "record/batch.h"

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::adapters {

// Appends the line with its newline. Errors: corrupt (the headers).
Status append_record_line(std::string& out, const Row& event);
// Appends the JSON array that a line has as its member `headers`. Errors: corrupt.
Status append_record_headers(std::string& out, std::string_view headers);

// Returns the partition and offset of a line that append_record_line() wrote. Parses only the start of the line.
std::optional<EventPlace> place_in_line(std::string_view line);

// The columns that LOSSLESS adds in Parquet and Iceberg: the value and the key as bytes, and that array of headers.
inline constexpr std::array record_column_names{"_record_value", "_record_key", "_record_headers"};

struct RecordLine {
    using Bytes = std::optional<std::string>;
    std::int32_t partition = 0;
    std::int64_t time_ms = 0;
    Bytes key = {}, value = {};
    std::vector<std::pair<std::string, Bytes>> headers = {};

    static std::optional<RecordLine> parse(std::string_view line);  // empty if the line is not a record
    void add_to(record::BatchBuilder& batch) const;
};

}  // namespace weir::adapters

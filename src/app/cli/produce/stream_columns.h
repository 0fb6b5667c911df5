// The columns of a stream as its server tells them, for tables whose headers name them.
#pragma once

#include "cli/client/client.h"
#include "record/csv.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::cli {

struct Console;

// None where there is no such stream, or where nobody declared it. A server that is not ready yet is asked again for
// `patience_ms`. nullopt: `problem` says why.
std::optional<record::CsvColumns> stream_columns(const Console& console, Client& client, const std::string& stream,
                                                 std::int64_t patience_ms, Problem& problem);
// Of the answer to GET /v1/streams/{stream}. Errors: corrupt.
Result<record::CsvColumns> parse_stream_columns(std::string_view answer);

}  // namespace weir::cli

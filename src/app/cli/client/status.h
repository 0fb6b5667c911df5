// `weir status`, `weir stream ls|info|histogram|event`: what the server says about itself, for people or as JSON.
#pragma once

#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"

#include <cstdint>
#include <string>

namespace weir::cli {

// Exit codes of status: 0 healthy, 1 it answers and is not ready, 3 nothing answers, 6 its cluster accepts no writes.
// Rates are measured over one second; `stop_fd` readable ends that second early. json, ndjson: one document on one
// line, with all streams and views and the answer of /v1/cluster; csv: one row, with their numbers. Failing connectors
// and firing alerts are named (not in csv), and do not change the exit code.
Exit run_status(const Console& console, Client& client, OutputFormat format, int stop_fd);
Exit run_stream_list(const Console& console, Client& client, const std::string& prefix, OutputFormat format);
// csv: a row a member, by its path.
Exit run_stream_info(const Console& console, Client& client, const std::string& name, OutputFormat format);
// The bytes of one event and nothing else (on a terminal with a line's end). `place` is "partition:offset".
Exit run_stream_event(const Console& console, Client& client, const std::string& name, std::string_view place);

struct HistogramOptions {
    std::string stream;
    std::string from, to;  // as the server takes them: a time, epoch milliseconds, an age; "" the whole stream
    std::int64_t buckets = 20;
    OutputFormat format = OutputFormat::table;
};
// When a stream's events came, as bars for people or as the server's answer.
Exit run_histogram(const Console& console, Client& client, const HistogramOptions& options);

// The streams of an answer to GET /v1/streams, one row each. Columns: those of the members that are numbers, texts or
// booleans, nested counters as their own columns; in the order of the first stream. Errors: corrupt.
Result<RowSet> parse_stream_list(std::string_view body);

}  // namespace weir::cli

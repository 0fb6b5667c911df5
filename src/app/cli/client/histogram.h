// `weir stream histogram`: when a stream's events came, as bars for people or as the server's answer.
#pragma once

#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"

#include <cstdint>
#include <string>

namespace weir::cli {

struct HistogramOptions {
    std::string stream;
    std::string from, to;  // as the server takes them: a time, epoch milliseconds, an age; "" the whole stream
    std::int64_t buckets = 20;
    OutputFormat format = OutputFormat::table;
};

Exit run_histogram(const Console& console, Client& client, const HistogramOptions& options);

}  // namespace weir::cli

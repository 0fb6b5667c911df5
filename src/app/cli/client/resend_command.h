// `weir dead-letters resend`: corrects dead letters and sends them again, one page after the other.
#pragma once

#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"

#include <string>
#include <vector>

namespace weir::cli {

struct ResendOptions {
    std::string stream;
    std::string where;
    std::vector<std::string> edits;  // PATH=VALUE
    bool is_dry_run = false;
};

Exit run_resend(const Console& console, Client& client, const ResendOptions& options, OutputFormat format);

}  // namespace weir::cli

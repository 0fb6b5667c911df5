// `weir sink resend | discard NAME`: ALTER SINK, and what became of the dead letters.
#pragma once

#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"

#include <string>

namespace weir::cli {

// Waits while the sink makes progress. Exit::partial: some were refused again, or still wait.
Exit run_sink_resend(const Console& console, Client& client, const std::string& name, OutputFormat format);
Exit run_sink_discard(const Console& console, Client& client, const std::string& name, OutputFormat format);

}  // namespace weir::cli

// `weir serve`: a node in the foreground until SIGTERM or SIGINT. SIGHUP has it read its settings again, and ends
// nothing where it comes of a terminal that closed.
#pragma once

#include "server/settings.h"

namespace weir::cli {

// Returns the exit code.
int serve(const server::LoadedSettings& loaded, const server::ReadSettings& read_again);

}  // namespace weir::cli

// From what the words said to the command that does it: options are checked here, each command gets values.
#pragma once

#include "base/result.h"
#include "cli/console.h"
#include "cli/detail/tree.h"

namespace weir::cli {

// Every command but serve, config, help and version. An Error is a usage error.
Result<Exit> run_command(const Console& console, const Tree& tree, const Words& words,
                         const server::TextMap& environment);

}  // namespace weir::cli

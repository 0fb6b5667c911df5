// `weir node force-reconfigure`: the way back when a majority of a cluster is lost for good.
#pragma once

#include "cli/console.h"
#include "cli/exit_code.h"

#include <string>

namespace weir::cli {

// Makes the stopped node of `data_dir` the only voter, with its whole log. Unless `is_confirmed`, it only prints where
// that log ends and what would happen, and the exit code is 6.
Exit run_force_reconfigure(const Console& console, const std::string& data_dir, bool is_confirmed);

}  // namespace weir::cli

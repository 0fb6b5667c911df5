// `weir sql` on a terminal: statements over several lines until ';', history, completion from the server, Ctrl-C.
#pragma once

#include "cli/client/client.h"
#include "cli/console.h"
#include "cli/shell/sql_command.h"
#include "os/signals.h"

#include <string>

namespace weir::cli {

// `options`: statement and file are not looked at. Ends with 0 when the user leaves, 3 or 4 when the server cannot be
// asked at the start; a statement that fails is told and does not end it.
Exit run_sql_shell(const Console& console, const ServerChoice& server, const SqlOptions& options,
                   const std::string& history_file, os::StopSignals& signals);

}  // namespace weir::cli

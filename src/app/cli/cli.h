// The command line, from its words to an exit code. commands.cc lists the commands.
#pragma once

#include "cli/console.h"
#include "server/settings.h"

#include <functional>
#include <string>
#include <vector>

namespace weir::cli {

// The server half, given by main.cc. Return the exit code.
using ServeFn = std::function<int(const server::LoadedSettings&, const server::ReadSettings& read_again)>;
// `weir sql-worker`, for the server's own use
using WorkerFn = std::function<int(int fd, const std::string& shard_dir)>;

// `weir serve`: a node in the foreground until SIGTERM or SIGINT. SIGHUP has it read its settings again, and ends
// nothing where it comes of a terminal that closed.
// Returns the exit code.
int serve(const server::LoadedSettings& loaded, const server::ReadSettings& read_again);

// Everything from argv to the exit code, on the process's own streams and environment. SIGPIPE is ignored from here on.
int run_cli(int argc, char** argv, const ServeFn& serve, const WorkerFn& sql_worker);

// The same with everything given: `words` without the program's name.
int run_cli_on(const Console& console, const std::vector<std::string>& words, const server::TextMap& environment,
               const ServeFn& serve, const WorkerFn& sql_worker);

}  // namespace weir::cli

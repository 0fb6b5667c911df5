// `weir query ls|show|save|rm|run`: queries that are kept under a name on the server.
#pragma once

#include "cli/client/client.h"
#include "cli/console.h"
#include "cli/shell/sql_command.h"

#include <span>
#include <string>

namespace weir::cli {

Exit run_query_list(const Console& console, Client& client, OutputFormat format);
// Its SQL as it was saved; csv, json and ndjson: all that there is of it.
Exit run_query_show(const Console& console, Client& client, const std::string& name, OutputFormat format);
// `options.statement` ("-": stdin) or `options.file` is its SQL.
Exit run_query_save(const Console& console, Client& client, const std::string& name, const std::string& description,
                    const SqlOptions& options);
Exit run_query_remove(const Console& console, Client& client, const std::string& name);
// Prints its rows as `weir sql` does. Each argument is PARAMETER=VALUE.
Exit run_query(const Console& console, Client& client, const std::string& name, SqlOptions options,
               std::span<const std::string> arguments = {});

}  // namespace weir::cli

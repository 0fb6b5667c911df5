// `weir connection ls | test NAME`, and the hidden command that a server starts for each sink and source.
#pragma once

#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"

#include <string>

namespace weir::cli {

Exit run_connection_list(const Console& console, Client& client, OutputFormat format);
Exit run_connection_test(const Console& console, Client& client, const std::string& name);

int run_connector_worker();

}  // namespace weir::cli

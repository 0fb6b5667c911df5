// `weir dashboard ls|export|import|rm`: the dashboards of the web page, as JSON files.
#pragma once

#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"

#include <string>

namespace weir::cli {

Exit run_dashboard_list(const Console& console, Client& client, OutputFormat format);
// Prints what run_dashboard_import() reads.
Exit run_dashboard_export(const Console& console, Client& client, const std::string& name);
// `file` "-": stdin.
Exit run_dashboard_import(const Console& console, Client& client, const std::string& name, const std::string& file);
Exit run_dashboard_remove(const Console& console, Client& client, const std::string& name);

}  // namespace weir::cli

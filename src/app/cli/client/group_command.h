// `weir group ls|info|reset|rm`: the consumer groups of the Kafka port.
#pragma once

#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"

#include <string>

namespace weir::cli {

// As it was typed; "": not said. The server checks it.
struct GroupReset {
    std::string name, to, offset, stream, partition;
    bool dry_run = false;
};

Exit run_group_list(const Console& console, Client& client, OutputFormat format);
Exit run_group_info(const Console& console, Client& client, const std::string& name, OutputFormat format);
Exit run_group_reset(const Console& console, Client& client, const GroupReset& reset, OutputFormat format);
Exit run_group_remove(const Console& console, Client& client, const std::string& name);

}  // namespace weir::cli

// `weir connection add | rm NAME`. They change files in the data directory, and never send a URL over the network.
#pragma once

#include "cli/command.h"

namespace weir::cli {

void declare_connection_add(Command& connection);

}  // namespace weir::cli

// `weir connection add | rm NAME`. They change files in the data directory, and never send a URL over the network.
// `weir connection set | unset NAME` send a request to a server, which applies the change on all nodes.
#pragma once

#include "cli/command.h"

namespace weir::cli {

void declare_connection_set(Command& connection);  // declares both `set` and `unset`
void declare_connection_add(Command& connection);

}  // namespace weir::cli

// What operators see of connectors. Every node computes it from its own copy of the catalog.
#pragma once

#include "connect/connectors.h"

namespace weir::connect {

void register_connector_metrics(const Parts& parts);

}  // namespace weir::connect

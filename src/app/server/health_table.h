// What operators see of the health of all relations (catalog/health.h). `catalog` outlives the table and the metric.
#pragma once

#include "catalog/catalog.h"
#include "obs/metrics.h"
#include "query/tables.h"

namespace weir::server {

// sys.health: a row for each stream, table and materialized view. A limited key gets no cause and no message.
query::ServerTable health_table(const catalog::Catalog& catalog);
// sys.undecoded: a row for each stream and schema id whose records are stored, but not decoded.
query::ServerTable undecoded_table(const catalog::Catalog& catalog);
void register_health_metrics(obs::Metrics& metrics, const catalog::Catalog& catalog);

}  // namespace weir::server

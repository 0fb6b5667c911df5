// What sources, and sinks with RETURNING INTO, mean for the health of what they fill (catalog/health.h). Every node
// computes that from its copy of the catalog. Thread-safe.
#pragma once

#include "catalog/catalog.h"
#include "catalog/health.h"
#include "os/snapshot.h"

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connect {

class SourceFaults {
  public:
    // A source that lags by more than `lag_ms_max` is behind. A running source changes the catalog with each batch, and
    // short reads wait for this call, so it decodes only the objects that have changed since the last one.
    // `log` is the shard's current log (base/logs.h).
    catalog::Findings find(const catalog::CatalogSnapshot& present, std::int64_t lag_ms_max, std::uint32_t log);

  private:
    struct Connector;
    using Connectors = std::map<std::string, std::shared_ptr<const Connector>, std::less<>>;  // by name
    os::Snapshot<Connectors> decoded_{std::make_shared<const Connectors>()};
};

// Returns the text to store for a part of a connector's state (detail/model.h), given the stored one. A progress or a
// table notes when it stopped running, and keeps that time until it runs again. A progress also notes since when it
// has had work waiting without finishing any. That is the one rule for the lag of all kinds of connector.
std::string with_fault_time(std::string_view part, std::string text, std::string_view stored, std::int64_t now_ms);

}  // namespace weir::connect

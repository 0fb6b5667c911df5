// Moves the readers of a mirror's column to the column that replaces it. Calls block.
#pragma once

#include "base/result.h"
#include "catalog/catalog.h"

#include <string>

namespace weir::connect {

// Replaces each view that reads the column `from` of `mirror` by one that reads `to`. The views keep the names of their
// own columns. It can be repeated. Errors: conflict (it names the flows that cannot follow, and how to drop them),
// building (call it again), and the passing ones of Catalog::create().
Status move_readers(catalog::Catalog& catalog, const std::string& mirror, const std::string& from,
                    const std::string& to);

}  // namespace weir::connect

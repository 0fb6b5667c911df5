// The catalog of the shard that this node holds.
#pragma once

#include "apply/applier.h"
#include "apply/claims.h"
#include "catalog/catalog.h"

#include <functional>
#include <memory>
#include <vector>

namespace weir::catalog {

// How a shard other than 0 gets names and gives them back (apply/claims.h). Both block.
struct Claims {
    std::function<Status(const apply::Claim&)> take;
    std::function<void(const std::vector<apply::Claim>&)> release;  // what it fails to do is made up for later
};

class LocalCatalog : public Catalog {
  public:
    // `undeclared`: an event for an unknown name makes its stream.
    static std::unique_ptr<LocalCatalog> make(bool undeclared);
    // The shard that the catalog proposes to; once, before any statement.
    virtual void attach(shard::Handle& shard) = 0;
    virtual void set_claims(Claims claims) = 0;  // the same
    // From the apply thread. The first call after a start proposes again what a crash left half done.
    virtual void on_definitions(std::shared_ptr<const apply::Definitions> definitions) = 0;
    // The same for statements that were half done at the last call already: another node began them, and may be gone.
    // For one thread.
    virtual void finish_abandoned() = 0;
};

}  // namespace weir::catalog

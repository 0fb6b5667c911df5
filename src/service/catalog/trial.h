// A catalog for trying statements out. It is a whole shard in a temporary folder, with the definitions of the running
// one and none of its events. So a statement meets the same checks as when it is sent, and changes nothing that lasts.
//
// Owner: one thread, which also applies the entries.
#pragma once

#include "base/clock.h"
#include "base/result.h"
#include "catalog/catalog.h"
#include "catalog/pasts.h"
#include "os/disk.h"

#include <memory>
#include <string>

namespace weir::catalog {

class Trial {
  public:
    // All three outlive it. Errors: io, disk_full, corrupt.
    static Result<std::unique_ptr<Trial>> open(Catalog& running, os::Disk& disk, Clock& clock);
    // Removes the folders that a crash has left. Call it before the first open().
    static void remove_leftovers(os::Disk& disk, const std::string& shard_dir);

    virtual ~Trial() = default;
    virtual Catalog& catalog() = 0;
    virtual const Pasts& pasts() const = 0;  // of the running shard
    // Errors: the trial's own shard has failed, so no later answer of catalog() counts.
    virtual Status health() const = 0;
};

}  // namespace weir::catalog

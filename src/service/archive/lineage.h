// Which histories continue which. A history that begins from another one's data names all its ancestors, so the folders
// between two of them can be deleted.
//
//   HISTORY/follows/ANCESTOR   the append time at which the line of HISTORY left ANCESTOR, in decimal digits
#pragma once

#include "adapters/file_store.h"
#include "archive/listing.h"
#include "archive/reader.h"
#include "base/result.h"

#include <cstdint>
#include <string>

namespace weir::archive {

// Notes that `history` begins at `now_ms` with the data of `parent`. Errors: io, corrupt, unsupported.
Status put_lineage(adapters::FileStore& store, const std::string& history, const std::string& parent,
                   std::int64_t now_ms);

// Returns the history that has the newest moment among `id` and its successors. Those without a base do not count.
// Errors: also not_found, and conflict (two of them went on side by side).
Result<Listing> newest_successor(Reader& reader, const std::string& id);

}  // namespace weir::archive

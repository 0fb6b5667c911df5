// A migration gives a declared table any other columns in one entry, and another key if it has no rows. A reader of a
// column that is dropped or gets another type goes on with the column that has this name afterwards:
//
//   - A view over tables and views is computed again, because that loses nothing. So are the views below it, if its
//     columns or its key change.
//   - A derived stream or table that joins the table keeps its rows, if its own columns keep their types.
//
// All of it is a function of definitions. The node that gets the statement writes the flows' new texts, and apply
// carries them out (apply/altering/migrate.cc).
#pragma once

#include "base/result.h"
#include "definitions/definitions.h"
#include "log/objects.h"
#include "record/stream.h"

#include <vector>

namespace weir::apply {

// Returns the flows that must be opened again if `from` gets the definition `to`, each after those that it reads.
// `stated` has their texts. If it is null, they are written here.
// Errors: conflict, which names the flows that cannot follow and the statements that drop them; building.
Result<std::vector<log::Restated>> migrated_flows(const Definitions& present, const record::Stream& from,
                                                  const record::StreamPtr& to,
                                                  const std::vector<log::Restated>* stated = nullptr);

}  // namespace weir::apply

// CREATE VIEW on this port. A new view is stored as its translation, so that it means what its SELECT means here.
#pragma once

#include "postgres/engine.h"

namespace weir::postgres {

// Runs `own`, which is the command as the client wrote it, or its translation. A view that is stored with Weirhouse's
// meaning gets a notice that says why, and the doubts of pgsql/differences.h.
Checked<Answer> create_plain_view(Engine& engine, const Job& job, Command command, const OwnStatement& own,
                                  const pgsql::Session& session);

}  // namespace weir::postgres

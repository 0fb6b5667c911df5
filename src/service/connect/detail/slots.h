// What the statements about a PostgreSQL source do beside changing its definition. They ask PostgreSQL through a
// process, and block until it has answered.
#pragma once

#include "connect/connectors.h"
#include "connect/detail/channel.h"
#include "connect/detail/model.h"

#include <functional>

namespace weir::connect {

// Has a process carry out an order. Its texts follow those of the connection. Returns the text of its `end`.
using AskPostgres = std::function<Result<std::string>(const std::string& connection, Message order)>;

// For CREATE and RESUME ... FROM: checks PostgreSQL's table, names the slot, and creates the mirror if it is missing.
// Errors: invalid_argument, conflict, and those of Catalog::create().
Status prepare_postgres_source(const Parts& parts, const AskPostgres& ask, Definition& definition);
// After DROP. Errors: conflict, which says how to drop the slot by hand.
Status drop_slot_of(const AskPostgres& ask, const Definition& definition);

}  // namespace weir::connect

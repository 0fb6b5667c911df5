// CREATE, DROP, PAUSE and RESUME. They change the definition, and the leader's supervisor acts on it. Those about a
// PostgreSQL source also ask PostgreSQL through a process, and block until it has answered.
#pragma once

#include "connect/connectors.h"
#include "connect/detail/channel.h"

#include <functional>
#include <string>

namespace weir::connect {

// Has a process carry out an order. Its texts follow those of the connection. Returns the text of its `end`.
using AskPostgres = std::function<Result<std::string>(const std::string& connection, Message order)>;

// As Connectors::change().
Result<catalog::Changed> change_connector(const Parts& parts, const AskPostgres& ask,
                                          const sql::ChangeConnector& statement);

// Whether each row of the view is written once, in the order of its windows, as files need it.
// Errors: invalid_argument.
Status check_final(const sql::CreateView& view);

}  // namespace weir::connect

// CREATE, DROP, PAUSE and RESUME. They change the definition, and the leader's supervisor acts on it. Those about a
// PostgreSQL source also ask PostgreSQL through a process, and block until it has answered.
#pragma once

#include "connect/connectors.h"
#include "connect/detail/messages.h"
#include "sql/view_statements.h"

#include <functional>
#include <string>

namespace weir::connect {

// Runs an order in a worker process. Returns the text of the process's End.
using AskWorker = std::function<Result<std::string>(const std::string& connection, const message::Order& order)>;

// As Connectors::change().
Result<catalog::Changed> change_connector(const Parts& parts, const AskWorker& ask,
                                          const sql::ChangeConnector& statement);

// Checks that a sink can write the view to files. Unless it replaces them, each row must be written once, in the order
// of the windows. Errors: invalid_argument.
Status check_view_for_files(const sql::CreateView& view, bool replaces_files);

}  // namespace weir::connect

// CREATE, DROP, PAUSE and RESUME. They only change the definition; the leader's supervisor acts on it.
#pragma once

#include "connect/connectors.h"
#include "connect/detail/slots.h"

#include <string>

namespace weir::connect {

// As Connectors::change().
Result<catalog::Changed> change_connector(const Parts& parts, const AskPostgres& ask,
                                          const sql::ChangeConnector& statement);

// Whether each row of the view is written once, in the order of its windows, as files need it.
// Errors: invalid_argument.
Status check_final(const sql::CreateView& view);

}  // namespace weir::connect

// Opens connections to PostgreSQL, and finds out why one of them is silent.
//
// TCP keep-alives do not notice a relay that has stopped forwarding, because the relay's kernel answers them. A fixed
// deadline would end every attempt of a statement that needs longer. So a second connection asks the server itself.
#pragma once

#include "connection/connection.h"

#include <string>

struct pg_conn;

namespace weir::adapters {

// True if the server may be on another machine, and the connection has chosen no sslmode. It then gets `require`,
// because libpq's own default falls back to clear text whenever TLS is missing or fails.
bool requires_tls_by_default(const connection::Connection& to);

// The caller checks the status of the result, and frees it. libpq must be loaded.
// Errors: io, if the connection was created through the API (is_requested()) and none of its addresses is allowed.
Result<pg_conn*> connect_to_postgres(const connection::Connection& to, bool replicates);

// Returns false if the server of `silent` cannot be reached, or no session there is working on `statement`. Returns
// true if it cannot tell, as when the server or a pooler has no free connection. Blocks for up to 25 s.
bool postgres_may_answer(const connection::Connection& to, const pg_conn* silent, const std::string& statement);

}  // namespace weir::adapters

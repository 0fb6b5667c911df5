// What a request may specify for a connection. It cannot name a file or a program, pass arbitrary options, or use the
// server's own credentials. Pure functions.
#pragma once

#include "base/result.h"
#include "connection/connection.h"
#include "os/address.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::connection {

struct Request {
    std::string url = {};  // may contain the password, in the place of `secret`
    std::string secret = {};
    std::vector<std::string> headers = {};  // of a webhook: "Name: value"
    std::string ca = {};                    // certificates to trust, as PEM
};

// The result has an empty `outbound`, so it can reach nothing until the caller fills that. The caller also stores `ca`,
// and sets `ca_file`. Errors: invalid_argument, which quotes nothing of the request.
Result<Connection> requested_connection(std::string name, const Request& request);

// Returns all servers that a connection connects to. Only PostgreSQL can have several.
// Errors: invalid_argument, also for each kind that a request cannot make.
Result<std::vector<os::HostPort>> servers_of(const Connection& connection);

}  // namespace weir::connection

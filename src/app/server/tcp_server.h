// The TCP door of a node: how it is opened, and what the banner says about it.
#pragma once

#include "base/result.h"
#include "server/doors.h"
#include "server/settings.h"
#include "tcp/server.h"

#include <memory>
#include <string>

namespace weir::server {

// Null if there are no listeners. Errors: those of tcp::Server::open().
Result<std::unique_ptr<tcp::Server>> open_tcp_server(const Settings& settings, Doors& doors, const intake::Parts& parts,
                                                     intake::Ledger& ledger, auth::Activity& activity);

std::string tcp_banner(const tcp::Server* door);  // a line for each listener

}  // namespace weir::server

// The TCP door of a node: how it is opened beside the HTTP door, and what the banner says about it.
#pragma once

#include "base/result.h"
#include "http/server.h"
#include "server/settings.h"
#include "tcp/server.h"

#include <memory>
#include <string>

namespace weir::server {

// Null if there are no listeners. Takes its connections out of `http.connections_max`, because both doors share the
// process's limit of open files. Errors: those of tcp::Server::open().
Result<std::unique_ptr<tcp::Server>> open_tcp_server(const Settings& settings, http::ServerOptions& http,
                                                     const intake::Parts& parts, intake::Ledger& ledger,
                                                     auth::Activity& activity);

std::string tcp_banner(const tcp::Server* door);  // a line for each listener

}  // namespace weir::server

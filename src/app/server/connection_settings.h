// The tables [connections.NAME] of the settings, and the variable that says the same.
#pragma once

#include "base/result.h"
#include "connection/connection.h"
#include "server/settings.h"

#include <string>

namespace weir::server {

// Of the setting's record. The secrets are not read yet, and no error repeats a URL.
Status apply_connections(const SettingInput& input, Settings& settings);
std::string show_connections(const Settings& settings);  // names and addresses

// Errors: invalid_argument, which names the connection and the file.
Status read_connection_secrets(Settings& settings);

}  // namespace weir::server

// The setting tcp.listeners: from the tables of the file to listeners, and back to text.
#pragma once

#include "base/result.h"
#include "server/config_file.h"
#include "tcp/listener.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::server {

// Errors: invalid_argument. The detail names the listener, and the position is its index.
Result<std::vector<tcp::Listener>> read_listeners(const std::vector<FileItem>& tables);
// The same from the text of a variable, which is the list as the file has it.
Result<std::vector<tcp::Listener>> parse_listeners(std::string_view text);
std::string listeners_text(const std::vector<tcp::Listener>& listeners);  // what parse_listeners() reads

}  // namespace weir::server

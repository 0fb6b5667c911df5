// The connections of `weir connection add`. Only somebody who can write to the data directory can add one.
//
//   <data>/connections/NAME   one line: the URL, which may contain a password. Only the owner can read it.
//
// They count as a part of the settings, and a running node looks at the folder once a second.
#pragma once

#include "base/result.h"
#include "server/settings.h"

#include <string>
#include <vector>

namespace weir::server {

// Writes the file durably and atomically. `path` must be in a folder directly below `data_dir`. Only the owner of the
// data directory can read the file and its folder. Errors: io.
Status write_private_file(const std::string& data_dir, const std::string& path, const std::string& text);

Status check_connection_name(const std::string& name);  // errors: invalid_argument

std::string added_folder(const std::string& data_dir);

// Errors: invalid_argument, which does not repeat the URL; not_found: `data_dir` is not a data directory.
Result<std::string> added_connection_file(const std::string& data_dir, const std::string& name);

// Validates the URL and stores it durably. Errors: those above, too_large, io.
Result<connection::Connection> store_added_connection(const std::string& data_dir, const std::string& name,
                                                      const std::string& url);

// Replaces the added connections of `settings` by those in the folder. Returns a warning for each file that is not
// used.
std::vector<std::string> read_added_connections(Settings& settings);

}  // namespace weir::server

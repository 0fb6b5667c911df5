// Mistakes in the choice of a data directory, and in its permissions.
#pragma once

#include "base/result.h"

#include <string>

namespace weir::server {

// Looks at a folder that is about to become a data directory. It logs a warning if the data seems to be one level
// deeper. Errors: conflict (the folder is a backup).
Status check_new_directory(const std::string& data_dir);

// Lines to append to an I/O error of the start. Empty if this process can read and write the whole directory.
std::string permission_advice(const std::string& data_dir);

}  // namespace weir::server

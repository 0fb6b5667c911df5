// `weir key add|ls|rm` manage the keys that a cluster stores. `weir key create` and `weir key scram` ask no server:
// what they print is for the settings.
#pragma once

#include "base/result.h"
#include "cli/client/rows.h"
#include "cli/console.h"
#include "cli/exit_code.h"

#include <optional>
#include <string>

namespace weir::cli {

// As a table: a line with the key, and one for `keys` under [auth] in the configuration file. In other formats: one
// row. `streams`: patterns with commas between them; absent: all streams. Errors: invalid_argument (the name, the role
// or a pattern).
Result<Exit> run_key_create(const Console& console, const std::string& name, const std::string& role,
                            OutputFormat format, const std::optional<std::string>& streams = {});

}  // namespace weir::cli

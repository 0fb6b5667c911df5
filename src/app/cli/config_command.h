// `weir config check | print | schema`: what `weir serve` would do with the same file, variables and flags, without
// doing it. `weir config reload` has a node that runs read them again.
#pragma once

#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"
#include "server/settings.h"

#include <optional>
#include <string>

namespace weir::cli {

// nullopt: toml. Errors: invalid_argument, lists the formats.
Result<std::optional<OutputFormat>> parse_print_format(std::string_view text);

struct ConfigPrintOptions {
    bool origin = false;                   // in toml: say behind each value where it came from
    std::optional<OutputFormat> format{};  // nullopt: toml
};

// A line a setting, each `section.key = value`: a file that `weir serve --config` takes (API keys are a comment: their
// digests are not printed).
std::string settings_as_toml(const server::LoadedSettings& loaded, bool origin);

Exit run_config_print(const Console& console, const server::LoadedSettings& loaded, const ConfigPrintOptions& options);
// The file's keys as a JSON Schema (draft 7), for editors that complete and check TOML by one.
std::string config_schema();

// `path`: of the file, "" none was given.
Exit run_config_check(const Console& console, const server::LoadedSettings& loaded, const std::string& path);

// A row a setting that is another now than the server has it: whether it counts from now on or from the next start.
Exit run_config_reload(const Console& console, Client& client, OutputFormat format);

}  // namespace weir::cli

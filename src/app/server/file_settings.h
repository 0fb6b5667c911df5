// The file's side of the settings: which entry is which setting, what type it must have, and what was perhaps meant
// where a name is unknown.
#pragma once

#include "base/result.h"
#include "server/config_file.h"
#include "server/settings.h"

#include <cstddef>
#include <string>
#include <vector>

namespace weir::server {

// "weir.toml:7"
std::string place_in(const ConfigFile& file, std::size_t line);

// The entry of a setting; null: the file does not say it.
const FileEntry* entry_of(const ConfigFile& file, const SettingRecord& record);

// What it says, without items of another type: those are `mistakes`, each invalid_argument, whose detail begins with
// file:line and whose position is the line. `lines`: of the items that there are.
struct FileInput {
    SettingInput input;
    std::vector<std::size_t> lines;
    std::vector<Error> mistakes;
};
FileInput input_of(const ConfigFile& file, const FileEntry& entry, const SettingRecord& record);

// Keys and sections that no setting has, each as such an error.
std::vector<Error> unknown_names(const ConfigFile& file);

}  // namespace weir::server

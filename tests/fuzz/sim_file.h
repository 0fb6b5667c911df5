// What the targets that read files need: the input as a file of a simulated disk.
#pragma once

#include "require.h"
#include "support/sim_disk.h"

#include <string>
#include <string_view>

namespace weir::fuzz {

inline void put_file(os::Disk& disk, const std::string& path, std::string_view bytes) {
    auto file = disk.open(path, os::OpenMode::create);
    require(file.has_value());
    const std::string_view pieces[] = {bytes};
    require(file.value()->write_at(0, pieces).has_value());
}

}  // namespace weir::fuzz

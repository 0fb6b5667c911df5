#include "os/temp_folder.h"

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>

namespace weir::os {

Result<TempFolder> TempFolder::make(const std::string& parent, const std::string& name) {
    std::string path = concat(parent, "/weir-", name, "-XXXXXX");
    if (::mkdtemp(path.data()) != nullptr) return TempFolder(std::move(path));
    const int number = errno;
    return Error{Errc::io, concat("cannot create a folder in ", parent, ": ", std::strerror(number)), number};
}

TempFolder::~TempFolder() {
    std::error_code ignored;
    if (!path_.empty()) std::filesystem::remove_all(path_, ignored);
}

}  // namespace weir::os

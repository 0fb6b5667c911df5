// A new folder that is removed, with everything in it, when its object goes.
#pragma once

#include "base/result.h"

#include <string>
#include <utility>

namespace weir::os {

class TempFolder {
  public:
    // PARENT/weir-NAME-XXXXXX. Errors: io.
    static Result<TempFolder> make(const std::string& parent, const std::string& name);
    TempFolder(TempFolder&& other) noexcept : path_(std::exchange(other.path_, {})) {}
    TempFolder& operator=(TempFolder&&) = delete;
    ~TempFolder();
    const std::string& path() const { return path_; }

  private:
    explicit TempFolder(std::string path) : path_(std::move(path)) {}
    std::string path_;
};

}  // namespace weir::os

// A VFS of SQLite whose temporary files are those of a SpillSpace. In all else it is the VFS `base`.
#pragma once

#include "base/result.h"
#include "store/detail/sqlite.h"
#include "store/spill.h"

#include <optional>
#include <string>

namespace weir::store::detail {

// Connections on it must be closed before it goes.
class SpillVfs : sqlite3_vfs {
  public:
    // `error` gets the reason when a file fails, because SQLite passes on only a code. It and `space` outlive the VFS.
    SpillVfs(const std::string& base, SpillSpace& space, std::optional<Error>& error);
    SpillVfs(const SpillVfs&) = delete;
    SpillVfs& operator=(const SpillVfs&) = delete;
    ~SpillVfs();

    const std::string& name() const { return name_; }

  private:
    struct File;

    sqlite3_vfs* base_;
    std::string name_;
    SpillSpace& space_;
    std::optional<Error>& error_;
};

}  // namespace weir::store::detail

// A shard's state store and view.db, for those who must leave them as they are: a start that may yet refuse, `weir
// doctor` and `weir inspect`. LMDB and SQLite write into the folder that they read in (locks, an index of SQLite's
// log), and SQLite empties the log of a server that was killed into the database.
//
// A start looks in place, for a copy could take minutes, and puts back what the look has left. The others have a folder
// of their own below TMPDIR, so that a disk that cannot be written to is read like any other.
#pragma once

#include "base/result.h"
#include "durable/parts.h"
#include "os/disk.h"
#include "os/temp_folder.h"

#include <cstdint>
#include <string>

namespace weir::apply {

// Fills in what the state store and view.db below `parts.dir` say of themselves; one that is not there says 0, and the
// present SQLite. No byte of the folder is another afterwards. Errors: corrupt, io.
Status look_at_parts(os::Disk& disk, std::uint64_t map_bytes, Parts& parts);

// Ends the details of errors that are about the folder for copies, and say nothing of what was to be copied.
constexpr const char* elsewhere_advice = " (set TMPDIR to use another folder)";

// A folder below TMPDIR, or /var/tmp. Errors: io.
Result<os::TempFolder> make_temp_folder();

// Copies of files below `root`, under the same names in a folder of their own.
class SideCopy {
  public:
    // `disk` outlives this object. Errors: io.
    static Result<SideCopy> make(os::Disk& disk, std::string root);
    // Each answers the copy's path. Errors: not_found, io, disk_full.
    Result<std::string> file(const std::string& name);
    Result<std::string> database(const std::string& name);  // of SQLite, with its log
    Result<std::string> state(const std::string& name);  // a folder of LMDB's; its data are only linked where they may
    Error named(Error error) const;                      // says the original where `error` says a copy
    const os::TempFolder& folder() const { return folder_; }

  private:
    SideCopy(os::Disk& disk, std::string root, os::TempFolder folder)
        : disk_(&disk), root_(std::move(root)), folder_(std::move(folder)) {}
    os::Disk* disk_;
    std::string root_;
    os::TempFolder folder_;
};

}  // namespace weir::apply

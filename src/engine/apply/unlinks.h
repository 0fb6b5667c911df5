// The files that apply no longer needs. Each stays until no checkpoint lists it and no reader can still want it.
// Owner: the apply thread.
#pragma once

#include "base/ids.h"
#include "os/disk.h"

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>

namespace weir::apply {

class Unlinks {
  public:
    struct File {
        std::int64_t due_us = 0;
        LogIndex after;  // once a checkpoint at or past this index is durable
        std::string path;
        bool tree = false;
        std::weak_ptr<const void> use = {};  // and once this has expired
    };

    void add(File file) { files_.push_back(std::move(file)); }
    // The files of the entries up to `through` are due at this time at the latest.
    void hurry(LogIndex through, std::int64_t due_us);
    // Removes files in the order in which they came, up to the first that must wait.
    void run_due(os::Disk& disk, std::int64_t now_us, LogIndex checkpointed);

    bool empty() const { return files_.empty(); }
    bool has_files_through(LogIndex index) const { return !files_.empty() && files_.front().after <= index; }

  private:
    std::deque<File> files_;
};

}  // namespace weir::apply

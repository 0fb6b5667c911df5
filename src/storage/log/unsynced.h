// What a checkpoint has to make durable before it may list it: files that were written, and folders in which names came
// or went.
#pragma once

#include "base/result.h"
#include "os/disk.h"

#include <iterator>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::log {

struct Unsynced {
    std::vector<std::shared_ptr<os::File>> files;  // open handles that stay valid, in any thread
    std::set<std::string> folders;

    void add(Unsynced&& more) {
        files.insert(files.end(), std::move_iterator(more.files.begin()), std::move_iterator(more.files.end()));
        folders.merge(more.folders);
    }
    // Errors: io, after which nobody knows what is durable.
    Status sync(os::Disk& disk) const {
        constexpr std::size_t many = 64;
        if (files.size() >= many) files.front()->before_many_syncs();
        for (const auto& file : files)
            TRY(file->sync());
        for (const std::string& folder : folders)
            TRY(disk.sync_dir(folder));
        return {};
    }
};

}  // namespace weir::log

// Storage that waits for room. Others may fill the disk in the midst of an entry or a checkpoint, and there is no way
// back from half of one. So what found no room there is done again until there is some.
//
// Owner: the thread that writes. Files that it opened may be read and synced by others.
#pragma once

#include "os/disk.h"
#include "stream/state_store.h"

#include <functional>
#include <memory>

namespace weir::shard {

// Is told what found no room, and returns once another try may be worth it. False: there will be none, and the error is
// passed on.
using WaitForDiskSpace = std::function<bool(const Error& full)>;

// `disk` and `store` must outlive what is made of them.
std::unique_ptr<os::Disk> patient_disk(os::Disk& disk, WaitForDiskSpace wait,
                                       std::function<void(const Error&)> on_damage = nullptr);
std::unique_ptr<stream::StateStore> patient_store(stream::StateStore& store, WaitForDiskSpace wait);

}  // namespace weir::shard

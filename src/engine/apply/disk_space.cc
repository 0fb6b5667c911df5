#include "apply/disk_space.h"

#include "obs/log.h"

namespace weir::apply {

bool DiskSpace::look(std::uint64_t needed_bytes) {
    const auto free_bytes = disk_.free_bytes(dir_);
    free_bytes_ = free_bytes ? free_bytes.value() : UINT64_MAX;
    needed_bytes_ = needed_bytes;
    if (const bool room = free_bytes_ >= needed_bytes_; std::exchange(has_room_, room) != room) {
        obs::log(room ? obs::Level::info : obs::Level::error, room ? "apply_goes_on" : "apply_waits_for_disk",
                 {{"dir", dir_}, {"min_free_bytes", std::to_string(needed_bytes_)}});
    }
    return has_room_;
}

}  // namespace weir::apply

#include "shard/start_disk_space.h"

#include "obs/log.h"

namespace weir::shard {

void StartDiskSpace::give() {
    const auto free_bytes = disk_.free_bytes(dir_);
    if (!free_bytes || free_bytes.value() >= bytes_ || !disk_.remove(path())) return;
    obs::log(
        obs::Level::warning, "start_on_a_full_disk",
        {{"free_bytes", std::to_string(free_bytes.value())}, {"given_up", path()}, {"bytes", std::to_string(bytes_)}});
}

void StartDiskSpace::keep() {
    if (is_kept_ || bytes_ == 0) return;
    const auto free_bytes = disk_.free_bytes(dir_);
    if (!free_bytes || free_bytes.value() < free_bytes_min_ + bytes_) return;
    auto file = disk_.open(path(), os::OpenMode::create);
    is_kept_ = file && file.value()->allocate(bytes_);
    if (!is_kept_) (void)disk_.remove(path());
}

}  // namespace weir::shard

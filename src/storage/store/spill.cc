#include "store/spill.h"

#include "base/check.h"
#include "base/reason.h"

#include <algorithm>
#include <cstring>
#include <new>

namespace weir::store {

void SpillSpace::forget_disk() {
    CHECK(free_offsets_.size() * extent_bytes == taken_disk_bytes_);
    free_offsets_ = {};
    disk_bytes_ = taken_disk_bytes_ = 0;
}

Result<SpillSpace::Extent> SpillSpace::take() {
    if (disk_ == nullptr || memory_bytes_ + extent_bytes <= memory_bytes_max_) {
        Extent extent{std::unique_ptr<char[]>(new (std::nothrow) char[extent_bytes])};
        if (!extent.memory) return with_reason(Reason::out_of_memory, {Errc::too_large, "out of memory"});
        memory_bytes_ += extent_bytes;
        return extent;
    }
    if (free_offsets_.empty()) {
        while (taken_disk_bytes_ + extent_bytes > disk_bytes_)
            disk_bytes_ = TRY(disk_->grow());
        free_offsets_.push_back(taken_disk_bytes_);
        taken_disk_bytes_ += extent_bytes;
    }
    Extent extent{.offset = free_offsets_.back()};
    free_offsets_.pop_back();
    return extent;
}

void SpillSpace::give_back(const Extent& extent) {
    if (extent.memory)
        memory_bytes_ -= extent_bytes;
    else
        free_offsets_.push_back(extent.offset);
}

Status SpillFile::write(std::uint64_t offset, std::string_view bytes) {
    while (extents_.size() * SpillSpace::extent_bytes < offset + bytes.size())
        extents_.push_back(TRY(space_.take()));
    size_ = std::max(size_, offset + bytes.size());
    while (!bytes.empty()) {
        const SpillSpace::Extent& extent = extents_[offset / SpillSpace::extent_bytes];
        const std::size_t within = offset % SpillSpace::extent_bytes;
        const std::string_view piece = bytes.substr(0, SpillSpace::extent_bytes - within);
        if (extent.memory)
            std::memcpy(extent.memory.get() + within, piece.data(), piece.size());
        else
            TRY(space_.disk_->write(extent.offset + within, piece));
        bytes.remove_prefix(piece.size());
        offset += piece.size();
    }
    return {};
}

Status SpillFile::read(std::uint64_t offset, std::span<char> bytes) const {
    CHECK(offset + bytes.size() <= size_);
    while (!bytes.empty()) {
        const SpillSpace::Extent& extent = extents_[offset / SpillSpace::extent_bytes];
        const std::size_t within = offset % SpillSpace::extent_bytes;
        const std::span<char> piece = bytes.first(std::min(bytes.size(), SpillSpace::extent_bytes - within));
        if (extent.memory)
            std::memcpy(piece.data(), extent.memory.get() + within, piece.size());
        else
            TRY(space_.disk_->read(extent.offset + within, piece));
        bytes = bytes.subspan(piece.size());
        offset += piece.size();
    }
    return {};
}

void SpillFile::truncate(std::uint64_t size) {
    size_ = std::min(size_, size);
    while (!extents_.empty() && (extents_.size() - 1) * SpillSpace::extent_bytes >= size_) {
        space_.give_back(extents_.back());
        extents_.pop_back();
    }
}

}  // namespace weir::store

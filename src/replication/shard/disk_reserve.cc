#include "shard/disk_reserve.h"

#include "definitions/tables.h"
#include "obs/log.h"

#include <algorithm>
#include <variant>
#include <vector>

namespace weir::shard {
namespace {

constexpr std::uint64_t reserve_parts = 16, last_parts = 4;

bool is_dropping_section(const log::Section& section) {
    // The next three are the entries of a DELETE of dead letters, or of the rows of a table.
    if (const auto* put = std::get_if<log::ObjectPut>(&section)) return put->kind == apply::deletion_kind_name;
    if (const auto* erase = std::get_if<log::Erase>(&section))
        return erase->step == log::Erase::Step::hidden_events || erase->step == log::Erase::Step::keyed_rows ||
               erase->step == log::Erase::Step::whole_keys;
    if (const auto* remove = std::get_if<log::Remove>(&section)) return remove->partition == dead_letter_partition;
    if (const auto* define = std::get_if<log::DefineStream>(&section)) return define->version > 1 && !define->rebuild;
    return std::holds_alternative<log::DropStream>(section) || std::holds_alternative<log::DropView>(section) ||
           std::holds_alternative<log::CatalogDrop>(section) || std::holds_alternative<log::Trim>(section);
}

}  // namespace

bool frees_disk_space(const log::Entry& entry) {
    return std::ranges::any_of(entry.sections, [](const log::Section& section) {
        const auto* retain = std::get_if<log::Retain>(&section);
        if (retain == nullptr) return is_dropping_section(section);
        return retain->appended_before_ms != INT64_MIN || retain->bytes_kept >= 0;
    });
}

bool is_drop_by_user(const log::Entry& entry) {
    return std::ranges::any_of(entry.sections, is_dropping_section);
}

void DiskReserve::give() {
    const auto free_bytes = disk_.free_bytes(dir_);
    if (!free_bytes || free_bytes.value() >= bytes_) return;
    (void)disk_.remove_tree(inodes_dir());
    if (!disk_.remove(path())) return;
    obs::log(
        obs::Level::warning, "start_on_a_full_disk",
        {{"free_bytes", std::to_string(free_bytes.value())}, {"given_up", path()}, {"bytes", std::to_string(bytes_)}});
}

bool DiskReserve::give_part(bool is_for_statement) {
    const std::uint64_t part_bytes = bytes_ / reserve_parts;
    if (!is_for_statement && held_bytes() < (last_parts + 1) * part_bytes) return false;
    is_kept_ = false;
    bool has_given = false;
    if (auto listed = disk_.list(inodes_dir())) {
        std::vector<std::string>& names = listed.value();
        names.resize(std::min<std::size_t>(names.size(), part_bytes / os::bytes_per_inode));
        for (const std::string& name : names)
            has_given |= disk_.remove(inodes_dir() + "/" + name).has_value();
    }
    const auto file = disk_.open(path(), os::OpenMode::write);
    const auto size = file ? file.value()->size() : file.error();
    if (!size || size.value() == 0) return has_given;
    return file.value()->truncate(size.value() - std::min(size.value(), part_bytes)) || has_given;
}

void DiskReserve::keep() {
    if (is_kept_ || bytes_ == 0) return;
    const auto free_bytes = disk_.free_bytes(dir_);
    if (!free_bytes || free_bytes.value() < free_bytes_min_ + bytes_) return;
    is_kept_ = true;
    if (!take(bytes_)) is_kept_ = false;
}

void DiskReserve::keep_last_parts() {
    if (is_kept_ || bytes_ == 0) return;
    const std::uint64_t part_bytes = bytes_ / reserve_parts, held = held_bytes();
    const auto free_bytes = disk_.free_bytes(dir_);
    if (!free_bytes) return;
    const std::uint64_t wanted = std::min(last_parts, (held + free_bytes.value()) / part_bytes) * part_bytes;
    if (wanted > held) (void)take(wanted);
}

std::uint64_t DiskReserve::held_bytes() {
    const auto file = disk_.open(path(), os::OpenMode::read);
    const auto size = file ? file.value()->size() : file.error();
    return size ? size.value() : 0;
}

Status DiskReserve::take(std::uint64_t bytes) {
    TRY(disk_.make_dirs(inodes_dir()));
    for (std::uint64_t i = 0; i < bytes / os::bytes_per_inode; i++)
        TRY(disk_.open(concat(inodes_dir(), "/", i), os::OpenMode::create));
    return TRY(disk_.open(path(), os::OpenMode::create))->allocate(bytes);
}

}  // namespace weir::shard

#include "durable/copy.h"

#include "log/segment_file.h"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::size_t path_bytes_max = 200;
constexpr const char* state_file = "/state/data.mdb";

}  // namespace

bool is_shard_path(std::string_view path) {
    return !path.empty() && path.size() <= path_bytes_max && !path.starts_with('/') &&
           path.find("..") == std::string_view::npos &&
           path.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_./") == std::string_view::npos;
}

// A shard's files have a dot in their names, and its folders have none.
Result<std::vector<std::string>> files_below(os::Disk& disk, const std::string& dir) {
    std::vector<std::string> files, folders{""};
    while (!folders.empty()) {
        const std::string folder = std::move(folders.back());
        folders.pop_back();
        const auto names = disk.list(dir + '/' + folder);
        if (!names && (names.error().code == Errc::not_found || names.error().os_errno == ENOTDIR)) continue;
        if (!names) return names.error();
        for (const std::string& name : names.value()) {
            if (!is_shard_path(folder + name)) continue;
            if (name.find('.') == std::string::npos)
                folders.push_back(folder + name + '/');
            else
                files.push_back(folder + name);
        }
    }
    std::ranges::sort(files);
    return files;
}

Status lay_out_copy(const CopyOrder& order, const std::string& shard_dir, const std::function<Status()>& write_rows) {
    os::Disk& disk = *order.disk;
    if (order.has_rows) TRY(write_rows());
    TRY(disk.make_dir(order.dir + "/state"));
    TRY(os::copy_file(disk, shard_dir + state_file, order.dir + state_file));  // only checkpoints write to it
    const std::string leftovers = concat('/', leftovers_file);
    if (TRY(disk.exists(shard_dir + leftovers))) TRY(disk.open(order.dir + leftovers, os::OpenMode::create));
    const std::string from = shard_dir + "/streams/", to = order.dir + "/streams/";
    TRY(disk.make_dir(order.dir + "/streams"));
    for (const std::string& path : TRY(files_below(disk, from))) {
        for (std::size_t slash = path.find('/'); slash != std::string::npos; slash = path.find('/', slash + 1))
            TRY(disk.make_dir(to + path.substr(0, slash)));
        Status linked = disk.link(from + path, to + path);
        if (!linked && linked.error().code != Errc::not_found) return linked;  // gone: no checkpoint lists it any more
    }
    // A segment that was compressed during that has its new name by now.
    for (const std::string& path : TRY(files_below(disk, from))) {
        if (!path.ends_with(log::compressed_suffix) || !TRY(disk.exists(os::parent_of(to + path)))) continue;
        Status linked = disk.link(from + path, to + path);
        if (!linked && linked.error().code != Errc::not_found && linked.error().code != Errc::already_exists)
            return linked;
    }
    return {};
}

}  // namespace weir::apply

#include "os/disk.h"

#include "os/thread.h"

#include <algorithm>
#include <utility>

namespace weir::os {

std::string parent_of(const std::string& path) {
    auto slash = path.rfind('/');
    if (slash == std::string::npos) return ".";
    return slash == 0 ? "/" : path.substr(0, slash);
}

Result<std::string> read_file(Disk& disk, const std::string& path, std::size_t bytes_max) {
    auto file = TRY(disk.open(path, OpenMode::read));
    std::uint64_t size = TRY(file->size());
    if (size > bytes_max) {
        return make_error(Errc::too_large, path, " has ", size, " bytes, but at most ", bytes_max, " can be read");
    }
    std::string bytes(static_cast<std::size_t>(size), '\0');
    bytes.resize(TRY(file->read_at(0, bytes)));
    return bytes;
}

Status replace_file(Disk& disk, const std::string& path, std::string_view bytes) {
    const std::string beside = path + ".tmp";
    const auto write_beside = [&]() -> Status {
        const auto file = TRY(disk.open(beside, OpenMode::create));
        TRY(file->truncate(0));
        TRY(file->write_at(0, {&bytes, 1}));
        return file->sync();
    };
    Status written = write_beside();
    if (!written) {
        // What is left of it would only waste the room that may be what is missing; the first error is the one that
        // counts.
        (void)disk.remove(beside);
        return written;
    }
    TRY(disk.rename(beside, path));
    return disk.sync_dir(parent_of(path));
}

Result<std::unique_ptr<File>> copy_file(Disk& disk, const std::string& from, const std::string& to) {
    const auto source = TRY(disk.open(from, OpenMode::read));
    auto target = TRY(disk.open(to, OpenMode::create_new));
    const std::uint64_t size = TRY(source->size());
    std::string block(std::min<std::uint64_t>(size, limits::mib), '\0');
    for (std::uint64_t at = 0; at < size;) {
        const std::size_t got = TRY(source->read_aside(at, block));
        if (got == 0) break;
        const std::string_view pieces[] = {std::string_view(block).substr(0, got)};
        TRY(write_with_pauses(*target, at, pieces));
        at += got;
    }
    return target;
}

Status Disk::link(const std::string& from, const std::string& to) {
    return TRY(copy_file(*this, from, to))->sync();
}

Status write_with_pauses(File& file, std::uint64_t offset, std::span<const std::string_view> pieces) {
    constexpr std::size_t bytes_a_turn = std::size_t{128} << 10;
    std::vector<std::string_view> turn;
    std::size_t bytes = 0;
    const auto write = [&]() -> Status {
        TRY(file.write_at(offset, turn));
        offset += std::exchange(bytes, 0);
        turn.clear();
        return {};
    };
    for (std::string_view piece : pieces) {
        while (!piece.empty()) {
            if (bytes == bytes_a_turn) {
                TRY(write());
                let_others_run();
            }
            turn.push_back(piece.substr(0, bytes_a_turn - bytes));
            bytes += turn.back().size();
            piece.remove_prefix(turn.back().size());
        }
    }
    return turn.empty() ? Status() : write();
}

Status FilePart::append_to(std::string& out) const {
    if (bytes == 0) return {};
    const std::size_t before = out.size();
    out.resize(before + bytes);
    const Result<std::size_t> read = file->read_at(offset, std::span(out).subspan(before));
    if (read && read.value() == bytes) return {};
    out.resize(before);
    return read ? Error{Errc::io, "a file became shorter while it was being read"} : read.error();
}

}  // namespace weir::os

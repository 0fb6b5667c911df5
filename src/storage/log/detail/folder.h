// What the folders of partitions, journals and the write-ahead log have in common: numbered files, cutting to a
// checkpoint's lengths, what a wrong byte is called, and what the next checkpoint must sync. Private to log/.
#pragma once

#include "base/number_text.h"
#include "base/result.h"
#include "log/unsynced.h"
#include "os/disk.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::log::detail {

// Returns `error` with Reason::bad_file, by which the scrubber finds the file (partition.cc).
Error damaged_file(const std::string& path, Error error);

constexpr std::size_t number_digits = 20;  // of the greatest u64, so that names sort as their numbers do
// In a partition's folder. No copy takes a file with a dash in its name.
constexpr std::string_view rewrite_scratch_name = "being-rewritten";

inline std::string numbered_name(std::uint64_t number, std::string_view suffix) {
    std::string digits = std::to_string(number);
    return std::string(number_digits - digits.size(), '0').append(digits).append(suffix);
}

// The number that numbered_name() has put in front of `name`. nullopt: there is none, or it is not below 2^63.
inline std::optional<std::uint64_t> number_of_name(std::string_view name) {
    const auto number = number_from<std::uint64_t>(name.substr(0, number_digits));
    return name.size() >= number_digits && number <= std::uint64_t{INT64_MAX} ? number : std::nullopt;
}

// Whether what is appended at `now_ms` comes `age_ms` or more after the first append to an open file, whatever order
// the two times are in.
inline bool is_aged(std::int64_t first_ms, std::int64_t now_ms, std::int64_t age_ms) {
    if (now_ms < first_ms) return false;
    const std::uint64_t passed_ms = static_cast<std::uint64_t>(now_ms) - static_cast<std::uint64_t>(first_ms);
    return passed_ms >= static_cast<std::uint64_t>(age_ms);
}

// Makes `dir` and what is missing above it. Its own name counts as not durable even where it exists: a process that
// died may have made it.
inline Status make_folder(os::Disk& disk, const std::string& dir, Unsynced& unsynced) {
    std::vector<std::string> missing = {dir};
    while (!missing.empty()) {
        const std::string at = missing.back(), parent = os::parent_of(at);
        Status made = disk.make_dir(at);
        if (!made && made.error().code == Errc::not_found && parent != at) {
            missing.push_back(parent);
            continue;
        }
        TRY(std::move(made));
        unsynced.folders.insert(parent);
        missing.pop_back();
    }
    return {};
}

// A file that is written to until the next checkpoint takes it. A folder has a handful, more only where files rolled.
inline void note_written(Unsynced& unsynced, const std::shared_ptr<os::File>& file) {
    if (std::ranges::find(unsynced.files, file) == unsynced.files.end()) unsynced.files.push_back(file);
}

// A flush() that failed may have made and filled it before.
inline Result<std::shared_ptr<os::File>> open_empty(os::Disk& disk, const std::string& path, Unsynced& unsynced) {
    std::shared_ptr<os::File> file = TRY(disk.open(path, os::OpenMode::create));
    if (TRY(file->size()) > 0) TRY(file->truncate(0));
    unsynced.folders.insert(os::parent_of(path));
    return file;
}

inline Status write_bytes(os::File& file, std::uint64_t position, std::string_view bytes) {
    return file.write_at(position, std::span(&bytes, 1));
}

// Fills a wire struct. False: the file ends within it.
Result<bool> read_struct(os::File& file, std::uint64_t position, auto& out) {
    return TRY(file.read_at(position, std::span(reinterpret_cast<char*>(&out), sizeof out))) == sizeof out;
}

Error corrupt_at(const std::string& path, std::uint64_t position, const auto&... what) {
    return damaged_file(path, make_error(Errc::corrupt, path, " at byte ", position, ": ", what...));
}

// The names in `dir`; none where it was not made yet.
inline Result<std::vector<std::string>> names_in(os::Disk& disk, const std::string& dir) {
    auto names = disk.list(dir);
    if (!names && names.error().code == Errc::not_found) return std::vector<std::string>();
    return names;
}

// Cuts a file to the length that a checkpoint lists. Errors: corrupt (missing or shorter), io.
inline Status cut_file(os::Disk& disk, const std::string& path, std::uint64_t bytes, Unsynced& unsynced) {
    auto opened = disk.open(path, os::OpenMode::write);
    if (!opened && opened.error().code == Errc::not_found)
        return damaged_file(
            path, make_error(Errc::corrupt, path, " is missing, but the checkpoint lists ", bytes, " bytes of it"));
    std::shared_ptr<os::File> file = TRY(std::move(opened));
    std::uint64_t has = TRY(file->size());
    if (has < bytes)
        return corrupt_at(path, has, "the file ends here, but the checkpoint lists ", bytes, " bytes of it");
    if (has == bytes) return {};
    TRY(file->truncate(bytes));
    note_written(unsynced, file);
    return {};
}

}  // namespace weir::log::detail

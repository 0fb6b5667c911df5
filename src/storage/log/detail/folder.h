// What a partition's folder and a journal's folder have in common: numbered files, cutting to a checkpoint's lengths,
// what a wrong byte is called, and the account of what the next checkpoint must sync. Private to log/.
#pragma once

#include "base/result.h"
#include "log/unsynced.h"
#include "os/disk.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::log::detail {

constexpr std::size_t number_digits = 20;  // of the greatest u64, so that names sort as their numbers do
// In a partition's folder. No copy takes a file with a dash in its name.
constexpr std::string_view rewrite_scratch_name = "being-rewritten";

inline std::string numbered_name(std::uint64_t number, std::string_view suffix) {
    std::string digits = std::to_string(number);
    return std::string(number_digits - digits.size(), '0').append(digits).append(suffix);
}

// nullopt: not a name that numbered_name() makes with this suffix for a number below 2^63.
inline std::optional<std::uint64_t> parse_numbered_name(std::string_view name, std::string_view suffix) {
    if (name.size() != number_digits + suffix.size() || !name.ends_with(suffix)) return std::nullopt;
    name.remove_suffix(suffix.size());
    std::uint64_t number = 0;
    auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
    if (error != std::errc() || end != name.data() + name.size() || number > INT64_MAX) return std::nullopt;
    return number;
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

inline Error corrupt_at(const std::string& path, std::uint64_t position, const std::string& what) {
    return Error{Errc::corrupt, path + " at byte " + std::to_string(position) + ": " + what};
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
    if (!opened) {
        if (opened.error().code != Errc::not_found) return opened.error();
        return Error{Errc::corrupt,
                     path + " is missing, but the checkpoint lists " + std::to_string(bytes) + " bytes of it"};
    }
    std::shared_ptr<os::File> file = std::move(opened).value();
    std::uint64_t has = TRY(file->size());
    if (has < bytes)
        return Error{Errc::corrupt, path + " at byte " + std::to_string(has) +
                                        ": the file ends here, but the checkpoint lists " + std::to_string(bytes) +
                                        " bytes of it"};
    if (has == bytes) return {};
    TRY(file->truncate(bytes));
    note_written(unsynced, file);
    return {};
}

}  // namespace weir::log::detail

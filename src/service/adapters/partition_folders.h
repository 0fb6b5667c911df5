// The folders of a sink's plain files, as Hive names them: country=DE/day=2026-01-31/hour=07. Pure functions.
//
// Readers take each folder's key for a column. A value comes from an event, so it is escaped, and has a limit.
#pragma once

#include "base/format.h"
#include "record/folder_level.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

inline constexpr std::size_t open_folders_max = 1'000;  // then a sink with PARTITION BY commits
// With these two, a folder's name fits into 255 bytes, and a path into the 1,024 of a key of S3.
inline constexpr std::size_t folder_columns_max = 3, folder_value_bytes_max = 160;
inline constexpr std::string_view null_folder_value = "__HIVE_DEFAULT_PARTITION__";
inline constexpr const char* folder_types_advice =
    "Use a column of TEXT, INTEGER, BOOLEAN, DATE or UUID, or DAY or HOUR for the event time";

struct FolderKey {
    record::FolderKind kind = record::FolderKind::day;
    std::string name;
};
// One for each folder of a path. `first_columns` and `created_in` are those of the sink, so the keys never change: a
// range that is repeated needs the same paths.
std::vector<FolderKey> folder_keys(const std::vector<record::FolderLevel>& levels,
                                   const std::vector<std::string>& first_columns, Format created_in);

// Returns the folders without their values: country=*/day=*.
std::string folder_layout(const std::vector<FolderKey>& keys);
// The same for the path of a file below its target. Empty: it has no folder, or one that is not KEY=VALUE.
std::string folder_layout_of_file(std::string_view path);

// Different texts give different results, and none of those reads as NULL. The empty text is NULL, as in Hive.
std::string escaped_in_folder(std::string_view text);
// The value of a folder of the kind `day` or `hour`.
std::string time_in_folder(record::FolderKind kind, std::int64_t time_ms);

}  // namespace weir::adapters

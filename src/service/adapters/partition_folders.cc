#include "adapters/partition_folders.h"

#include "adapters/values.h"
#include "base/ascii.h"
#include "base/check.h"
#include "base/encodings.h"
#include "base/format_rules.h"
#include "record/json.h"
#include "record/time.h"

#include <algorithm>

namespace weir::adapters {

std::vector<FolderKey> folder_keys(const std::vector<record::FolderLevel>& levels,
                                   const std::vector<std::string>& first_columns, Format created_in) {
    using enum record::FolderKind;
    std::vector<FolderKey> keys;
    const auto add_time = [&](record::FolderKind kind) {
        std::string name(enum_name(kind));
        while (created_in >= since::sinks_avoid_reserved_names &&
               std::ranges::count(first_columns, name, lower_ascii) > 0)
            name.insert(0, "event_");
        keys.push_back({kind, std::move(name)});
    };
    if (levels.empty()) add_time(day);
    for (const record::FolderLevel& level : levels) {
        if (level.kind == column) keys.push_back({column, level.column});
        if (level.kind != column) add_time(day);
        if (level.kind == hour) add_time(hour);
    }
    return keys;
}

std::string folder_layout(const std::vector<FolderKey>& keys) {
    std::string layout;
    for (const FolderKey& key : keys)
        append_all(layout, layout.empty() ? "" : "/", escaped_in_folder(key.name), "=*");
    return layout;
}

std::string folder_layout_of_file(std::string_view path) {
    std::string layout;
    for (std::size_t end = path.find('/'); end != std::string_view::npos; end = path.find('/')) {
        const std::size_t equals = path.find('=');
        if (equals > end) return {};
        append_all(layout, layout.empty() ? "" : "/", path.substr(0, equals), "=*");
        path.remove_prefix(end + 1);
    }
    return layout;
}

// Hive and Spark decode each %XX as a character of its own, so UTF-8 stays as it is.
std::string escaped_in_folder(std::string_view text) {
    if (text.empty()) return std::string(null_folder_value);
    const bool is_utf8 = record::is_utf8(text), reads_as_null = text == null_folder_value || same_text(text, "null");
    std::string escaped;
    for (const char& c : text) {
        const std::string_view byte(&c, 1);
        const bool is_safe = is_word_with(byte, "-._") || (is_utf8 && static_cast<unsigned char>(c) >= 0x80);
        if (is_safe && !(reads_as_null && escaped.empty()))
            escaped += c;
        else
            append_all(escaped, '%', upper_ascii(to_hex(byte)));
    }
    return escaped;
}

std::string time_in_folder(record::FolderKind kind, std::int64_t time_ms) {
    constexpr std::int64_t one_hour_ms = 3'600'000, one_day_ms = 24 * one_hour_ms;
    CHECK(kind != record::FolderKind::column);
    const std::int64_t hours = floor_divided(std::max(time_ms, INT64_MIN + one_day_ms), one_hour_ms);
    const std::int64_t days = floor_divided(hours, 24), hour = hours - 24 * days;
    if (kind == record::FolderKind::day) return record::format_rfc3339(days * one_day_ms).substr(0, 10);
    return concat(hour < 10 ? "0" : "", hour);
}

}  // namespace weir::adapters

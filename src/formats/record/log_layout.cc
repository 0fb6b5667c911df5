#include "record/log_layout.h"

#include "base/ascii.h"
#include "base/concat.h"
#include "record/detail/time_layout.h"
#include "record/detail/zone_abbreviations.h"
#include "record/text_pattern.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <map>

namespace weir::record {
namespace {

constexpr std::size_t log_lines_tried_max = 500, log_head_bytes = 200, log_time_offset_max = 96;

// Most loggers write one of these, and a file may mix them. Any other layout is inferred from the lines.
constexpr std::string_view usual_log_time = R"(\d{4}[-/.]\d\d[-/.]\d\d(?:[-T_ ]|, )\d\d:\d\d:\d\d(?:[.,]\d+)?)";
// What stands before the time: nothing, a mark such as "I, [" or "time=", a level or an address, or the name of a
// file or a container.
constexpr auto log_time_places =
    std::to_array<std::string_view>({"^", R"(^.{0,8}?\b)", R"(^.{0,32}?\b)", R"(^\S+[ |]+)"});
// A time of day with at most a day and a month before it, and one that has its year behind it.
constexpr std::string_view log_clock_alone = R"(^\D{0,16}(?:(?:\d{1,4}|\d\d?[-/.]\d\d?)\D{1,5})?(\d\d:\d\d:\d\d))";
constexpr std::string_view log_year_behind = R"(^.{0,16}?\d\d:\d\d:\d\d\S* (?:\S+ )?(20\d\d)\b)";
constexpr std::string_view rails_request_time = R"(\bStarted [A-Z]+ "\S*" for \S+ at (\d{4}-\d\d-\d\d \d\d:\d\d:\d\d)";

// grep and similar tools put a file's name before each line. A time in that name must not be taken for the
// line's time. A name may contain a colon only before a digit.
constexpr std::string_view log_file_name =
    R"((?:[\w./-]|:\d)*?\.(?:log|txt|out|err|csv|json|gz)(?:[-._][\w.-]*)?(?::\d+:|[:|\s])[|\s]*)";
constexpr std::string_view date_in_file_name = R"((20\d\d\D?\d\d\D?\d\d))";

struct YearlessTime {
    std::string_view pattern, format;  // up to the seconds; the pattern's group is still open
};
constexpr auto yearless_times = std::to_array<YearlessTime>({
    {R"(^.{0,8}?\b([A-Z][a-z]{2} +\d\d? \d\d:\d\d:\d\d)", "%b %d %T"},  // syslog and HAProxy
    {R"(^.{0,10}?\b(\d\d? [A-Z][a-z]{2} \d\d:\d\d:\d\d)", "%d %b %T"},  // Redis before version 5
    {R"(^[IWEF](\d{4} \d\d:\d\d:\d\d)", "%m%d %T"},                     // glog
    {R"(^(\d\d-\d\d \d\d:\d\d:\d\d)", "%m-%d %T"},                      // Android
});

constexpr std::string_view level_in_capitals =
    R"(\b(TRACE|DEBUG|INFO|NOTICE|WARN|WARNING|ERROR|SEVERE|CRITICAL|FATAL|ALERT|EMERGENCY)\b)";
constexpr std::string_view marked_small_level =
    R"((?:\[|\blevel=|\d\]? )(trace|debug|info|warn|warning|error)(?:[\]:]| \w+=))";

constexpr auto log_levels = std::to_array<std::string_view>({
    R"(\blevel=(\w+))",                                           // slog and logfmt
    R"([\[:](debug|info|notice|warn|error|crit|alert|emerg)\])",  // nginx and Apache
    R"(\b([A-Z]{3,9}\d?):  )",                                    // PostgreSQL
    level_in_capitals,
    R"(\[(System|Note|Warning|ERROR)\])",  // MySQL and MariaDB
    R"(^([IWEF])\d{4,8} \d\d:)",           // glog and Kubernetes
});

std::size_t matching_lines(const std::vector<std::string_view>& lines, const std::string& expression) {
    const TextPattern pattern(expression);
    return static_cast<std::size_t>(
        std::ranges::count_if(lines, [&pattern](std::string_view line) { return pattern.find(line).has_value(); }));
}

// Whether a line has a level in small letters before any in capitals, as "[info] retry after ERROR 503" does.
bool has_small_levels(const std::vector<std::string_view>& lines) {
    const TextPattern small{std::string(marked_small_level)}, capitals{std::string(level_in_capitals)};
    return std::ranges::any_of(lines, [&](std::string_view line) {
        const auto level = small.find(line), word = capitals.find(line);
        return level && (!word || level->data() < word->data());
    });
}

// Returns the pattern that the first time in the most lines has, or "".
std::string commonest_time_pattern(const std::vector<std::string_view>& lines) {
    std::map<std::string, std::size_t> counts;
    for (const std::string_view line : lines) {
        for (std::size_t at = 0; at < std::min(line.size(), log_time_offset_max); ++at) {
            if (!is_letter_or_digit(line[at]) || (at > 0 && is_letter_or_digit(line[at - 1]))) continue;
            const std::string pattern = leading_time_pattern(line.substr(at));
            if (pattern.empty()) continue;
            ++counts[pattern];
            break;
        }
    }
    const auto most = std::ranges::max_element(counts, {}, [](const auto& entry) { return entry.second; });
    return most == counts.end() ? "" : most->first;
}

// Adds the milliseconds after a colon, the AM or PM and the zone that follow the time in nearly all of the `count`
// lines. In fewer, they are a part of the messages.
void add_log_time(const std::vector<std::string_view>& lines, std::string opened, std::size_t count,
                  LogLayout& layout) {
    const auto follows = [&](const std::string& part) {
        return matching_lines(lines, concat(opened, part, R"()\b)")) * 10 >= count * 9;
    };
    for (const char* part : {R"(:\d{3}[AP]M)", R"(:\d{3})", " ?[AaPp][Mm]", R"(\p{Zs}[AaPp][Mm])"})
        if (follows(part)) opened += part;
    // The first matching pattern wins, so a pattern must come before any pattern that is a prefix of it.
    std::vector<std::string> zones{R"((?:Z|[+-]\d\d:?\d\d))", R"( [+-]\d\d(?::?\d\d)?)",
                                   R"( ?(?:UTC|GMT)[+-]\d\d?(?::?\d\d)?)", " (?:UTC|GMT)", R"([+-](?:0\d|1[0-4]))"};
    for (const detail::ZoneAbbreviations& zone : detail::zone_abbreviations)
        zones.push_back(concat(" (?:", zone.winter, "|", zone.summer, ")"));
    const auto zone = std::ranges::find_if(zones, follows);
    // Logs from London have an offset after GMT only in summer, so the offset is optional.
    if (zone == zones.begin() + 3 && matching_lines(lines, concat(opened, zones[2], ")")) > 0)
        *zone += R"((?:[+-]\d\d?(?::?\d\d)?)?)";
    layout.has_zone = zone != zones.end();
    layout.time = concat(opened, layout.has_zone ? *zone : "", ")");
}

void add_yearless_time(const std::vector<std::string_view>& lines, LogLayout& layout) {
    // These formats would misread a time that goes on with PM, or with its year.
    const std::string goes_on = R"(^.{0,20}?\d\d:\d\d:\d\d\S* ((?:[AP]M|(?:[A-Z]+ )?20\d\d)\b))";
    if (matching_lines(lines, goes_on) * 2 > lines.size()) return;
    for (const YearlessTime& time : yearless_times) {
        const std::string whole = concat(time.pattern, ")"), finer = concat(time.pattern, R"(\.\d+))");
        const std::size_t count = matching_lines(lines, whole);
        if (count == 0 || count * 3 < lines.size()) continue;
        const bool has_fraction = matching_lines(lines, finer) == count;
        layout.time = has_fraction ? finer : whole;
        layout.yearless_format = concat(time.format, has_fraction ? ".%f" : "");
        return;
    }
}

LogLayout layout_of_heads(const std::vector<std::string_view>& heads) {
    const auto is_usual = [&heads](std::size_t count) { return count > 0 && count * 3 >= heads.size(); };
    LogLayout layout;
    std::string opened;
    std::size_t most = 0;
    const std::string inferred = commonest_time_pattern(heads);
    for (const std::string_view place : log_time_places) {
        for (const std::string_view time : {usual_log_time, std::string_view(inferred)}) {
            if (time.empty()) continue;
            const std::size_t count = matching_lines(heads, concat(place, "(", time, ")"));
            if (count * 10 <= most * 11) continue;  // a few more may be times within messages
            most = count;
            opened = concat(place, "(", time);
        }
    }
    if (is_usual(most)) {
        add_log_time(heads, opened, most, layout);
    } else if (const std::size_t requests = matching_lines(heads, concat(rails_request_time, ")")); requests > 0) {
        add_log_time(heads, std::string(rails_request_time), requests, layout);
        layout.is_rails = true;
    } else {
        add_yearless_time(heads, layout);
    }
    layout.has_only_clock = layout.time.empty() && is_usual(matching_lines(heads, std::string(log_clock_alone))) &&
                            !is_usual(matching_lines(heads, std::string(log_year_behind)));
    most = 0;
    for (const std::string_view level : log_levels) {
        const std::size_t count = matching_lines(heads, std::string(level));
        if (!is_usual(count) || count <= most) continue;
        most = count;
        layout.level = level;
    }
    if (layout.level == level_in_capitals && has_small_levels(heads)) layout.level.insert(0, "(?i)");
    return layout;
}

}  // namespace

LogLayout log_layout_of(const std::vector<std::string>& lines) {
    const TextPattern file_name(concat("^(", log_file_name, ")")), date{std::string(date_in_file_name)};
    std::vector<std::string_view> heads, behind_names;
    // They are taken from the whole sample, because a log may begin with a banner.
    for (std::size_t at = 0; at < lines.size(); at += lines.size() / log_lines_tried_max + 1) {
        const std::string_view line = lines[at];
        if (line.empty() || line[0] == ' ' || line[0] == '\t') continue;
        const std::string_view head = heads.emplace_back(line.substr(0, std::min(line.find('\n'), log_head_bytes)));
        if (const auto name = file_name.find(head); name && date.find(*name))
            behind_names.push_back(head.substr(name->size()));
    }
    if (behind_names.size() * 2 <= heads.size()) return layout_of_heads(heads);
    LogLayout layout = layout_of_heads(behind_names);
    for (std::string* pattern : {&layout.time, &layout.level})
        if (pattern->starts_with('^')) pattern->insert(1, log_file_name);
    return layout;
}

}  // namespace weir::record

// A table's lines are described in zones/make.py.
#include "record/detail/zone.h"

#include "base/name_map.h"
#include "record/detail/civil.h"

#include <algorithm>
#include <charconv>
#include <iterator>

extern "C" {
extern const char weir_zones_2025b[];
extern const char weir_zones_2025b_end[];
}

namespace weir::record {
namespace {

struct ZoneTable {
    std::string_view version;
    const char* begin;
    const char* end;
};
// The newest last. None ever goes: definitions of streams name them.
constexpr ZoneTable tables[] = {{"2025b", weir_zones_2025b, weir_zones_2025b_end}};

constexpr std::int64_t table_begin_s = -11'676'096'000;  // 1600-01-01
// The tables end with 2037. From then on the rules of the last years hold, so a year is read as one of these 28 whose
// dates have the same weekdays.
constexpr int last_years_begin = 2010, last_years_end = 2038;

// Cuts the front of `text` up to `separator`, which goes too.
std::string_view take_until(std::string_view& text, char separator) {
    const std::size_t end = std::min(text.find(separator), text.size());
    const std::string_view front = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    return front;
}

const ZoneTable* table_of(std::string_view version) {
    const auto* const found = std::ranges::find(tables, version, &ZoneTable::version);
    return found == std::end(tables) ? nullptr : found;
}

int weekday_of_year(int year) {
    return static_cast<int>(((detail::days_since_epoch(year, 1, 1) % 7) + 7) % 7);
}

// How many days earlier the same weekdays and dates were in a year that the tables have.
std::int64_t days_back(std::int64_t days) {
    const int year = detail::civil_date(days).year;
    if (year < last_years_end) return 0;
    int like = last_years_begin;
    while (like < last_years_end - 1 &&
           (detail::is_leap(like) != detail::is_leap(year) || weekday_of_year(like) != weekday_of_year(year)))
        ++like;
    return detail::days_since_epoch(year, 1, 1) - detail::days_since_epoch(like, 1, 1);
}

}  // namespace

std::string_view Zone::newest_table() {
    return std::end(tables)[-1].version;
}

bool Zone::has_table(std::string_view table) {
    return table_of(table) != nullptr;
}

std::shared_ptr<const Zone> Zone::find(std::string_view table, std::string_view name) {
    const ZoneTable* const from = table_of(table);
    if (from == nullptr) return nullptr;
    std::string_view lines(from->begin, static_cast<std::size_t>(from->end - from->begin));
    while (!lines.empty()) {
        std::string_view line = take_until(lines, '\n');
        if (line.starts_with('#')) continue;
        for (std::string_view names = take_until(line, ' '); !names.empty();) {
            const std::string_view known = take_until(names, ',');
            if (compare_names(known, name) != 0) continue;
            auto zone = std::make_shared<Zone>();
            zone->name_ = known;
            std::vector<std::int64_t> offsets;
            for (std::string_view list = take_until(line, ' '); !list.empty();) {
                const std::string_view number = take_until(list, ',');
                std::from_chars(number.data(), number.data() + number.size(), offsets.emplace_back());
            }
            std::int64_t at_s = table_begin_s, since_s = 0;
            zone->spans_.push_back({INT64_MIN, INT64_MAX, offsets.at(0)});
            for (const char c : line) {
                if (c < 'a') {
                    since_s = since_s * 32 + (c <= '9' ? c - '0' : c - 'A' + 10);
                    continue;
                }
                at_s += since_s;
                since_s = 0;
                zone->spans_.back().local_end_s = at_s + zone->spans_.back().offset_s;
                zone->spans_.push_back({at_s, INT64_MAX, offsets.at(static_cast<std::size_t>(c - 'a'))});
            }
            return zone;
        }
    }
    return nullptr;
}

std::int64_t Zone::to_utc(std::int64_t local_ms) const {
    const std::int64_t day = local_ms >= 0 ? local_ms / detail::day_ms : -((-local_ms - 1) / detail::day_ms) - 1;
    const std::int64_t back_ms = days_back(day) * detail::day_ms;
    const std::int64_t ms = local_ms - back_ms;
    auto span = std::ranges::partition_point(
        spans_, [ms](const Span& s) { return s.local_end_s != INT64_MAX && ms >= s.local_end_s * 1000; });
    if (span != spans_.begin() && ms - span->offset_s * 1000 < span->begin_s * 1000) --span;  // an hour left out
    return local_ms - span->offset_s * 1000;
}

std::int64_t Zone::first_reaches(std::int64_t local_ms) const {
    const std::int64_t day = local_ms / detail::day_ms - (local_ms % detail::day_ms < 0 ? 1 : 0);
    const std::int64_t back_ms = days_back(day) * detail::day_ms;
    const std::int64_t ms = local_ms - back_ms;
    const auto span = std::ranges::partition_point(
        spans_, [ms](const Span& s) { return s.local_end_s != INT64_MAX && ms >= s.local_end_s * 1000; });
    const std::int64_t utc_ms = ms - span->offset_s * 1000;
    return back_ms + (span == spans_.begin() ? utc_ms : std::max(utc_ms, span->begin_s * 1000));
}

}  // namespace weir::record

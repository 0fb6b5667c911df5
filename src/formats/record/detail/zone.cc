// A table's lines are described in zones/make.py.
#include "record/detail/zone.h"

#include "base/name_map.h"
#include "base/number_text.h"
#include "record/detail/civil.h"
#include "record/zone_names.h"

#include <algorithm>
#include <iterator>
#include <numeric>
#include <utility>

extern "C" {
extern const char weir_zones_2025b[];
extern const char weir_zones_2025b_end[];
extern const char weir_zones_2026f[];
extern const char weir_zones_2026f_end[];
}

namespace weir::record {
namespace {

struct ZoneTable {
    std::string_view version;
    const char* begin;
    const char* end;
    // A later year is read as one of the 28 from this one on whose dates have the same weekdays. 2025b has no rules for
    // the future, so it repeats 2010 to 2037, with the changes that those years had.
    int last_years_begin;
};
// The newest last. None ever goes: definitions of streams name them.
constexpr ZoneTable tables[] = {{"2025b", weir_zones_2025b, weir_zones_2025b_end, 2010},
                                {"2026f", weir_zones_2026f, weir_zones_2026f_end, 2101}};

constexpr std::int64_t table_begin_s = -11'676'096'000;  // 1600-01-01
constexpr int cycle_years = 28;
constexpr std::int64_t day_s = detail::day_ms / 1000;

// Cuts the front of `text` up to `separator`, which goes too.
std::string_view take_until(std::string_view& text, char separator) {
    const std::size_t end = std::min(text.find(separator), text.size());
    const std::string_view front = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    return front;
}

std::vector<std::int64_t> numbers_of(std::string_view list) {
    std::vector<std::int64_t> numbers;
    while (!list.empty())
        numbers.push_back(leading_number<std::int64_t>(take_until(list, ',')));
    return numbers;
}

// The day of a month's first, second ... (5: last) Sunday (0), Monday (1) ..., since the epoch.
std::int64_t day_of_rule(int year, int month, std::int64_t week, std::int64_t weekday) {
    const std::int64_t first = detail::days_since_epoch(year, month, 1);
    const std::int64_t day = (weekday + 7 - (first + 4) % 7) % 7 + (week - 1) * 7;
    return first + (day < detail::days_in_month(year, month) ? day : day - 7);
}

const ZoneTable* table_of(std::string_view version) {
    const auto* const found = std::ranges::find(tables, version, &ZoneTable::version);
    return found == std::end(tables) ? nullptr : found;
}

int weekday_of_year(int year) {
    return static_cast<int>(((detail::days_since_epoch(year, 1, 1) % 7) + 7) % 7);
}

// How much earlier the same weekdays and dates were in a year that the tables have.
std::int64_t ms_back(std::int64_t local_ms, int last_years_begin) {
    const int last_years_end = last_years_begin + cycle_years;
    const int year = detail::civil_date(detail::floor_quotient(local_ms, detail::day_ms)).year;
    if (year < last_years_end) return 0;
    int like = last_years_begin;
    while (like < last_years_end - 1 &&
           (detail::is_leap(like) != detail::is_leap(year) || weekday_of_year(like) != weekday_of_year(year)))
        ++like;
    return (detail::days_since_epoch(year, 1, 1) - detail::days_since_epoch(like, 1, 1)) * detail::day_ms;
}

}  // namespace

std::string_view Zone::newest_table() {
    return std::end(tables)[-1].version;
}

bool Zone::has_table(std::string_view table) {
    return table_of(table) != nullptr;
}

std::vector<std::string_view> Zone::tables_between(std::string_view first, std::string_view last) {
    std::vector<std::string_view> versions;
    for (const ZoneTable& table : tables)
        if (table.version >= first && table.version <= last) versions.push_back(table.version);
    return versions;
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
            zone->last_years_begin_ = from->last_years_begin;
            zone->read(line);
            return zone;
        }
    }
    return nullptr;
}

std::vector<std::string_view> zone_names(std::string_view table) {
    std::vector<std::string_view> all;
    const ZoneTable* const from = table_of(table);
    if (from == nullptr) return all;
    for (std::string_view lines(from->begin, static_cast<std::size_t>(from->end - from->begin)); !lines.empty();) {
        std::string_view line = take_until(lines, '\n');
        if (line.starts_with('#')) continue;
        for (std::string_view names = take_until(line, ' '); !names.empty();)
            all.push_back(take_until(names, ','));
    }
    std::ranges::sort(all);
    return all;
}

std::int64_t zone_grain_ms(std::string_view table, std::string_view name, std::int64_t since_ms) {
    const std::shared_ptr<const Zone> zone = Zone::find(table, name);
    return zone == nullptr ? 1000 : zone->grain_ms(since_ms);
}

std::int64_t Zone::grain_ms(std::int64_t since_ms) const {
    std::int64_t grain_s = day_s;  // the years beyond the table repeat earlier ones, whole days later
    for (auto span = spans_.rbegin(); span != spans_.rend(); ++span) {
        grain_s = std::gcd(grain_s, span->offset_s);
        if (span->begin_s < since_ms / 1000) break;
        grain_s = std::gcd(grain_s, span->begin_s);
    }
    return grain_s * 1000;
}

// What follows the names.
void Zone::read(std::string_view line) {
    const std::vector<std::int64_t> offsets = numbers_of(take_until(line, ' '));
    std::int64_t at_s = table_begin_s, since_s = 0;
    spans_.push_back({INT64_MIN, INT64_MAX, offsets.at(0)});
    for (const char c : take_until(line, ' ')) {
        if (c < 'a') {
            since_s = since_s * 32 + (c <= '9' ? c - '0' : c - 'A' + 10);
            continue;
        }
        at_s += std::exchange(since_s, 0);
        change(at_s, offsets.at(static_cast<std::size_t>(c - 'a')));
    }
    for (std::string_view list = take_until(line, ' '); !list.empty();) {
        const std::string_view text = take_until(list, '=');
        abbreviations_.push_back({text, numbers_of(take_until(list, ',')).at(0)});
    }
    if (!line.empty()) follow_rule(numbers_of(line));
}

void Zone::change(std::int64_t at_s, std::int64_t offset_s) {
    spans_.back().local_end_s = at_s + spans_.back().offset_s;
    spans_.push_back({at_s, INT64_MAX, offset_s});
}

// Adds the changes that come after the last one of the table.
void Zone::follow_rule(const std::vector<std::int64_t>& rule) {
    constexpr std::size_t numbers_a_change = 5;
    const int first_year = detail::civil_date(spans_.back().begin_s / day_s).year;
    for (int year = first_year; year < last_years_begin_ + cycle_years; ++year) {
        for (std::size_t i = 0; i < rule.size(); i += numbers_a_change) {
            const std::int64_t day = day_of_rule(year, static_cast<int>(rule[i]), rule.at(i + 1), rule.at(i + 2));
            const std::int64_t at_s = day * day_s + rule.at(i + 3);
            if (at_s > spans_.back().begin_s) change(at_s, rule.at(i + 4));
        }
    }
}

std::optional<std::int64_t> Zone::offset_ms_of(std::string_view abbreviation, std::int64_t local_ms) const {
    std::optional<std::int64_t> latest_ms;
    for (const Abbreviation& known : abbreviations_) {
        if (compare_names(known.text, abbreviation) != 0) continue;
        // It may have meant several offsets, as MSK did.
        const std::int64_t offset_ms = known.offset_s * 1000;
        if (to_utc(local_ms) == local_ms - offset_ms) return offset_ms;
        if (!latest_ms) latest_ms = offset_ms;
    }
    return latest_ms;
}

std::int64_t Zone::to_utc(std::int64_t local_ms) const {
    const std::int64_t back_ms = ms_back(local_ms, last_years_begin_);
    const std::int64_t ms = local_ms - back_ms;
    auto span = std::ranges::partition_point(
        spans_, [ms](const Span& s) { return s.local_end_s != INT64_MAX && ms >= s.local_end_s * 1000; });
    if (span != spans_.begin() && ms - span->offset_s * 1000 < span->begin_s * 1000) --span;  // an hour left out
    return local_ms - span->offset_s * 1000;
}

std::int64_t Zone::first_reaches(std::int64_t local_ms) const {
    const std::int64_t back_ms = ms_back(local_ms, last_years_begin_);
    const std::int64_t ms = local_ms - back_ms;
    const auto span = std::ranges::partition_point(
        spans_, [ms](const Span& s) { return s.local_end_s != INT64_MAX && ms >= s.local_end_s * 1000; });
    const std::int64_t utc_ms = ms - span->offset_s * 1000;
    return back_ms + (span == spans_.begin() ? utc_ms : std::max(utc_ms, span->begin_s * 1000));
}

}  // namespace weir::record

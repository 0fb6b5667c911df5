#include "record/time_math.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "base/utf8.h"
#include "record/detail/civil.h"
#include "record/detail/decimal.h"
#include "record/detail/zone.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

namespace weir::record {
namespace {

using detail::floor_quotient;

constexpr std::int64_t one_minute_ms = 60'000, one_hour_ms = 3'600'000, one_week_ms = 7 * detail::day_ms;
constexpr std::int64_t first_monday_ms = 4 * detail::day_ms;
constexpr double interval_count_max = 1e15;  // ms or months: sums stay far from overflow

// Each list of names has a space before and after every name.
constexpr std::array<std::pair<std::string_view, Interval>, 10> interval_units = {{
    {" ms msec msecs millisecond milliseconds ", {0, 1}},
    {" s sec secs second seconds ", {0, 1000}},
    {" m min mins minute minutes ", {0, one_minute_ms}},
    {" h hr hrs hour hours ", {0, one_hour_ms}},
    {" d day days ", {0, detail::day_ms}},
    {" w week weeks ", {0, one_week_ms}},
    {" mo mon mons month months ", {1, 0}},
    {" quarter quarters ", {3, 0}},
    {" y yr yrs year years ", {12, 0}},
    {" decade decades ", {120, 0}},
}};

constexpr std::array<std::pair<std::string_view, TimeField>, 14> field_names = {{
    {" year years ", TimeField::year},
    {" isoyear ", TimeField::iso_year},
    {" quarter ", TimeField::quarter},
    {" month months ", TimeField::month},
    {" week weeks weekofyear ", TimeField::week},
    {" day days dayofmonth ", TimeField::day},
    {" doy dayofyear ", TimeField::day_of_year},
    {" dow dayofweek weekday ", TimeField::weekday},
    {" isodow ", TimeField::iso_weekday},
    {" hour hours ", TimeField::hour},
    {" minute minutes ", TimeField::minute},
    {" second seconds ", TimeField::second},
    {" millisecond milliseconds ", TimeField::millisecond},
    {" epoch ", TimeField::epoch},
}};

template <class Table>
auto named_in(const Table& table, std::string_view name) -> std::optional<typename Table::value_type::second_type> {
    if (name.find(' ') != std::string_view::npos) return std::nullopt;
    const std::string word = " " + lower_ascii(name) + " ";
    for (const auto& [names, value] : table)
        if (names.find(word) != std::string_view::npos) return value;
    return std::nullopt;
}

// Cuts the longest front that has only these characters.
std::string_view take_run(std::string_view& text, std::string_view characters) {
    const std::string_view run = text.substr(0, text.find_first_not_of(characters));
    text.remove_prefix(run.size());
    return run;
}

std::optional<double> take_count(std::string_view& text) {
    return number_from<double>(take_run(text, "0123456789."));
}

struct BrokenDown {
    explicit BrokenDown(std::int64_t ms)
        : days(floor_quotient(ms, detail::day_ms)),
          of_day_ms(ms - days * detail::day_ms),
          date(detail::civil_date(days)),
          weekday(days + 4 - floor_quotient(days + 4, 7) * 7) {}

    std::int64_t day_of_year() const { return days - detail::days_since_epoch(date.year, 1, 1) + 1; }
    std::int64_t iso_weekday() const { return weekday == 0 ? 7 : weekday; }
    // An ISO week belongs to the year of its Thursday.
    BrokenDown thursday() const { return BrokenDown((days + 4 - iso_weekday()) * detail::day_ms); }
    std::int64_t iso_week() const { return (thursday().day_of_year() + 6) / 7; }
    std::int64_t hour() const { return of_day_ms / one_hour_ms; }

    std::int64_t days;
    std::int64_t of_day_ms;
    detail::CivilDate date;
    std::int64_t weekday;
};

// nullopt: an unknown letter.
std::optional<std::string> letter_text(char letter, bool pads, std::int64_t ms) {
    const BrokenDown t(ms);
    const auto digits = [pads](std::int64_t number, std::size_t width, char fill = '0') {
        const std::string text = std::to_string(number);
        return concat(std::string(pads ? width - std::min(width, text.size()) : 0, fill), text);
    };
    const std::int64_t minute = t.of_day_ms / one_minute_ms % 60, second = t.of_day_ms / 1000 % 60;
    const std::string_view weekday = detail::weekday_names[static_cast<std::size_t>(t.weekday)];
    const std::string_view month = detail::month_names[static_cast<std::size_t>(t.date.month - 1)];
    // clang-format off
    switch (letter) {
        case 'Y': return digits(t.date.year, 4);
        case 'y': return digits(t.date.year % 100, 2);
        case 'G': return digits(t.thursday().date.year, 4);
        case 'g': return digits(t.thursday().date.year % 100, 2);
        case 'q': return digits((t.date.month + 2) / 3, 1);
        case 'm': return digits(t.date.month, 2);
        case 'B': return std::string(month);
        case 'b': return std::string(month.substr(0, 3));
        case 'V': return digits(t.iso_week(), 2);
        case 'U': return digits((t.day_of_year() + 6 - t.weekday) / 7, 2);
        case 'W': return digits((t.day_of_year() + 7 - t.iso_weekday()) / 7, 2);
        case 'j': return digits(t.day_of_year(), 3);
        case 'd': return digits(t.date.day, 2);
        case 'e': return digits(t.date.day, 2, ' ');
        case 'A': return std::string(weekday);
        case 'a': return std::string(weekday.substr(0, 3));
        case 'u': return digits(t.iso_weekday(), 1);
        case 'w': return digits(t.weekday, 1);
        case 'H': return digits(t.hour(), 2);
        case 'k': return digits(t.hour(), 2, ' ');
        case 'I': return digits((t.hour() + 11) % 12 + 1, 2);
        case 'l': return digits((t.hour() + 11) % 12 + 1, 2, ' ');
        case 'p': return t.hour() < 12 ? "AM" : "PM";
        case 'P': return t.hour() < 12 ? "am" : "pm";
        case 'M': return digits(minute, 2);
        case 'S': return digits(second, 2);
        case 'L': return digits(t.of_day_ms % 1000, 3);
        case 'f': return digits(second, 2) + "." + digits(t.of_day_ms % 1000, 3);
        case 's': return std::to_string(floor_quotient(ms, 1000));
        case 'F': return concat(digits(t.date.year, 4), "-", digits(t.date.month, 2), "-", digits(t.date.day, 2));
        case 'R': return digits(t.hour(), 2) + ":" + digits(minute, 2);
        case 'T': return concat(digits(t.hour(), 2), ":", digits(minute, 2), ":", digits(second, 2));
        case '%': return "%";
        default: return std::nullopt;
    }
    // clang-format on
}

}  // namespace

std::optional<Interval> interval_of_unit(std::string_view unit) {
    return named_in(interval_units, unit);
}

std::optional<Interval> parse_interval(std::string_view text) {
    const std::string folded = lower_ascii(text);
    std::string_view rest = folded;
    const bool is_ago = rest.ends_with(" ago");
    if (is_ago) rest.remove_suffix(4);
    double months = 0, ms = 0;
    take_run(rest, " ");
    if (rest.empty()) return std::nullopt;
    for (; !rest.empty(); take_run(rest, " ,")) {
        const double sign = rest.starts_with('-') != is_ago ? -1 : 1;
        if (take_run(rest, "+-").size() > 1) return std::nullopt;
        const std::optional<double> count = take_count(rest);
        if (!count) return std::nullopt;
        if (rest.starts_with(':')) {  // hours:minutes[:seconds]
            ms += sign * *count * one_hour_ms;
            for (const double unit_ms : {60'000.0, 1'000.0}) {
                if (!detail::take_char(rest, ':')) break;
                const std::optional<double> part = take_count(rest);
                if (!part || *part >= 60) return std::nullopt;
                ms += sign * *part * unit_ms;
            }
            continue;
        }
        take_run(rest, " ");
        const std::optional<Interval> unit = interval_of_unit(take_run(rest, "abcdefghijklmnopqrstuvwxyz"));
        if (!unit) return std::nullopt;
        months += sign * *count * static_cast<double>(unit->months);
        ms += sign * *count * static_cast<double>(unit->ms);
    }
    if (months != std::trunc(months) || !(std::abs(months) + std::abs(ms) < interval_count_max)) return std::nullopt;
    return Interval{static_cast<std::int64_t>(months), std::llround(ms)};
}

bool is_calendar_time(std::int64_t ms) {
    return ms >= detail::year_0_ms && ms < detail::year_10000_ms;
}

std::optional<std::int64_t> add_months(std::int64_t ms, std::int64_t months) {
    constexpr std::int64_t months_max = 120'000;
    if (months < -months_max || months > months_max) return std::nullopt;
    const BrokenDown t(ms);
    const std::int64_t number = std::int64_t{t.date.year} * 12 + t.date.month - 1 + months;
    if (number < 0 || number >= months_max) return std::nullopt;
    const auto year = static_cast<int>(number / 12), month = static_cast<int>(number % 12) + 1;
    const int day = std::min(t.date.day, detail::days_in_month(year, month));
    return detail::days_since_epoch(year, month, day) * detail::day_ms + t.of_day_ms;
}

std::int64_t bucket_number(std::int64_t ms, Interval size) {
    if (size.months == 0) return floor_quotient(ms - start_of_bucket(0, size), size.ms);
    const detail::CivilDate date = BrokenDown(ms).date;
    return floor_quotient((std::int64_t{date.year} - 1970) * 12 + date.month - 1, size.months);
}

std::int64_t start_of_bucket(std::int64_t number, Interval size) {
    if (size.months == 0) return number * size.ms + (size.ms % one_week_ms == 0 ? first_monday_ms : 0);
    constexpr std::int64_t year_0_months = std::int64_t{-1970} * 12;
    return add_months(0, std::max(number * size.months, year_0_months)).value_or(0);
}

std::optional<TimeField> time_field(std::string_view name) {
    return named_in(field_names, name);
}

double field_of_time(TimeField field, std::int64_t ms) {
    const auto real = [](std::int64_t number) { return static_cast<double>(number); };
    if (field == TimeField::epoch) return real(ms) / 1000;
    const BrokenDown t(ms);
    // clang-format off
    switch (field) {
        case TimeField::year: return t.date.year;
        case TimeField::iso_year: return t.thursday().date.year;
        case TimeField::quarter: return real((t.date.month + 2) / 3);
        case TimeField::month: return t.date.month;
        case TimeField::week: return real(t.iso_week());
        case TimeField::day: return t.date.day;
        case TimeField::day_of_year: return real(t.day_of_year());
        case TimeField::weekday: return real(t.weekday);
        case TimeField::iso_weekday: return real(t.iso_weekday());
        default: return field_of_duration(field, t.of_day_ms).value_or(0);
    }
    // clang-format on
}

std::optional<double> field_of_duration(TimeField field, std::int64_t ms) {
    const auto real = [](std::int64_t number) { return static_cast<double>(number); };
    // clang-format off
    switch (field) {
        case TimeField::day: return real(ms / detail::day_ms);
        case TimeField::hour: return real(ms / one_hour_ms % 24);
        case TimeField::minute: return real(ms / one_minute_ms % 60);
        case TimeField::second: return real(ms % one_minute_ms) / 1000;
        case TimeField::millisecond: return real(ms % one_minute_ms);
        case TimeField::epoch: return real(ms) / 1000;
        default: return std::nullopt;
    }
    // clang-format on
}

Result<std::string> format_time(std::string_view format, std::int64_t ms) {
    std::string out;
    for (std::size_t at = 0; at < format.size(); ++at) {
        if (format[at] != '%') {
            out += format[at];
            continue;
        }
        const std::size_t from = at++;
        const bool pads = at == format.size() || format[at] != '-';
        if (!pads) ++at;
        const std::optional<std::string> text = letter_text(at < format.size() ? format[at] : '\0', pads, ms);
        if (!text) {
            return make_error(Errc::invalid_argument, "strftime() does not know ",
                              cut_utf8(format.substr(from), at + 1 - from),
                              ": it has %Y %y %m %d %e %j %H %I %p %M %S %f %L %s %F %T %R %a %A %b %B %u %w %G %V %U "
                              "%W %q and %%");
        }
        out += *text;
    }
    return out;
}

Result<std::string> date_modifier(std::string_view text) {
    std::string folded = lower_ascii(text);
    for (const std::string_view known :
         {"start of day", "start of month", "start of year", "unixepoch", "julianday", "auto", "localtime", "utc"})
        if (folded == known) return folded;
    if (folded.size() == 9 && folded.starts_with("weekday ") && folded[8] >= '0' && folded[8] <= '6') return folded;
    // SQLite has its own rule for fractions of months.
    std::string_view rest = folded;
    if (take_run(rest, "+-").size() <= 1 && take_count(rest)) {
        for (const std::string_view unit : {" month", " months", " year", " years"})
            if (rest == unit) return folded;
    }
    const std::optional<Interval> interval = parse_interval(folded);
    if (interval && interval->ms == 0) return concat(interval->months, " months");
    if (interval && interval->months == 0) {
        if (interval->ms % detail::day_ms == 0) return concat(interval->ms / detail::day_ms, " days");
        const std::int64_t size = std::abs(interval->ms);
        return concat(interval->ms < 0 ? "-" : "", size / 1000, ".", std::to_string(1000 + size % 1000).substr(1),
                      " seconds");
    }
    return make_error(Errc::invalid_argument, "'", cut_utf8(text, 40),
                      "' is not a modifier of a date: write '-7 days', '+1 month' or 'start of month', or use "
                      "date_trunc('week', ts) or ts AT TIME ZONE 'Europe/Berlin'");
}

Result<LocalClock> LocalClock::of(const std::string& zone, std::string_view table) {
    LocalClock clock;
    clock.zone_ = Zone::find(table, zone);
    if (clock.zone_ != nullptr) return clock;
    return with_reason(Reason::no_such_time_zone,
                       make_error(Errc::invalid_argument, "there is no time zone '", cut_utf8(zone, 40),
                                  "': write a name such as 'Europe/Berlin' or 'UTC'"));
}

std::int64_t LocalClock::to_local(std::int64_t ms) const {
    // No zone changes its offset twice within two days.
    const auto offset_near = [this](std::int64_t local_ms) { return local_ms - zone_->to_utc(local_ms); };
    const std::int64_t before = offset_near(ms - detail::day_ms), after = offset_near(ms + detail::day_ms);
    const bool has_changed = after > before ? zone_->first_reaches(ms + after) == ms : to_utc(ms + before) != ms;
    return ms + (has_changed ? after : before);
}

std::int64_t LocalClock::to_utc(std::int64_t local_ms) const {
    return zone_->to_utc(local_ms);
}

std::int64_t LocalClock::bucket_start(std::int64_t ms, Interval size) const {
    const std::int64_t local_ms = to_local(ms);
    const std::int64_t start_ms = start_of_bucket(bucket_number(local_ms, size), size);
    // An hour that occurs twice is two buckets. Anything longer starts when the clock first reaches it.
    const bool is_short = size.months == 0 && size.ms <= one_hour_ms;
    return is_short ? ms - (local_ms - start_ms) : zone_->first_reaches(start_ms);
}

}  // namespace weir::record

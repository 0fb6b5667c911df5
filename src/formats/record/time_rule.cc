#include "record/time_rule.h"

#include "base/ascii.h"
#include "base/name_map.h"
#include "base/number_text.h"
#include "record/detail/civil.h"
#include "record/detail/decimal.h"
#include "record/detail/time_forms.h"
#include "record/detail/zone.h"
#include "record/time_math.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace weir::record {
namespace {

constexpr std::string_view known_letters = "YymdejbBhaAHIMSfpzZsntFTDR%";

struct Shorthand {
    char letter;
    std::string_view meaning;
};
constexpr Shorthand shorthands[] = {{'F', "%Y-%m-%d"}, {'T', "%H:%M:%S"}, {'D', "%m/%d/%y"}, {'R', "%H:%M"},
                                    {'e', "%d"},       {'h', "%b"},       {'B', "%b"},       {'A', "%a"},
                                    {'n', " "},        {'t', " "}};

Error bad(const auto&... parts) {
    return make_error(Errc::invalid_argument, parts...);
}

bool tells_year(std::string_view steps) {
    return steps.find("%Y") != steps.npos || steps.find("%y") != steps.npos || steps.find("%s") != steps.npos;
}

// Without shorthands. Errors: invalid_argument where it does not say a date.
Result<std::string> expanded(std::string_view format, bool may_lack_year = false) {
    std::string out;
    for (std::size_t i = 0; i < format.size(); ++i) {
        if (format[i] != '%') {
            out += format[i];
            continue;
        }
        const char letter = ++i < format.size() ? format[i] : '\0';
        if (letter == '\0') return bad("FORMAT ends with a %: a percent sign is %%");
        if (known_letters.find(letter) == std::string_view::npos)
            return bad("FORMAT does not support %", letter,
                       ": it takes %Y %y %m %b %d %e %j %a %H %I %p %M %S %f %z %Z %s %F %T %D %R and %%");
        const auto* const shorthand = std::ranges::find(shorthands, letter, &Shorthand::letter);
        if (shorthand == std::end(shorthands))
            out += {'%', letter};
        else
            out += shorthand->meaning;
    }
    const auto has = [&out](std::string_view letter) { return out.find(letter) != std::string::npos; };
    const bool has_year = may_lack_year || tells_year(out);
    const bool has_day = has("%j") || (has("%d") && (has("%m") || has("%b")));
    if (!has("%s") && !(has_year && has_day))
        return bad("FORMAT needs a year, a month and a day, or %s; 'excel' reads date serials");
    if (has("%I") != has("%p")) return bad("FORMAT needs both %I and %p for hours up to 12, or %H");
    return out;
}

// One text by the steps of a format.
class Reader {
  public:
    // `is_strict`: see reads_times_strictly().
    Reader(std::string_view steps, std::string_view text, bool is_strict)
        : steps_(steps), rest_(text), text_(text), is_strict_(is_strict) {}

    // What %Z read, if that has to give the offset.
    std::string_view abbreviation() const { return abbreviation_; }

    std::optional<detail::LocalTime> read(bool has_zone, std::optional<TwelveMonths> months) {
        for (std::size_t i = 0; i < steps_.size(); ++i) {
            if (steps_[i] == ' ') {
                if (is_strict_ && is_within_digits()) return std::nullopt;
                skip_blanks();
            } else if (steps_[i] != '%' || steps_[++i] == '%') {
                if (!detail::take_char(rest_, steps_[i])) return std::nullopt;
            } else if (!step(steps_[i], has_zone)) {
                return std::nullopt;
            }
        }
        skip_blanks();
        if (!rest_.empty()) return std::nullopt;
        if (epoch_s_) return detail::LocalTime{*epoch_s_ * 1000 + fraction_ms_, 0};
        if (half_ != 0) {
            if (hour_ < 1 || hour_ > 12) return std::nullopt;
            hour_ = hour_ % 12 + (half_ == 'P' ? 12 : 0);
        }
        if (months) {
            const std::int64_t new_year = detail::days_since_epoch(months->year, 1, 1);
            if (day_of_year_ > 0) month_ = detail::civil_date(new_year + day_of_year_ - 1).month;
            year_ = months->year + (month_ < months->first_month ? 1 : 0);
        }
        if (day_of_year_ > 0) {
            if (day_of_year_ > (detail::is_leap(year_) ? 366 : 365)) return std::nullopt;
            const auto date = detail::civil_date(detail::days_since_epoch(year_, 1, 1) + day_of_year_ - 1);
            month_ = date.month;
            day_ = date.day;
        }
        if (!detail::is_date(year_, month_, day_) || hour_ > 23 || minute_ > 59 || second_ > 60) return std::nullopt;
        const std::int64_t clock_ms = ((hour_ * 60 + minute_) * 60 + second_) * std::int64_t{1000} + fraction_ms_;
        return detail::LocalTime{detail::days_since_epoch(year_, month_, day_) * detail::day_ms + clock_ms, offset_ms_};
    }

  private:
    void skip_blanks() { rest_.remove_prefix(detail::blanks_at(rest_)); }

    bool is_within_digits() const {
        const std::size_t at = text_.size() - rest_.size();
        return at > 0 && !rest_.empty() && is_digit(text_[at - 1]) && is_digit(rest_[0]);
    }

    bool number(std::size_t digits_max, int& out) {
        skip_blanks();
        const std::size_t count = std::min(detail::digits_at(rest_), digits_max);
        // 26 is no %Y, and 2026111 may be in January or in November.
        if (is_strict_ && count < digits_max && (digits_max == 4 || is_within_digits())) return false;
        out = detail::value_of_digits(rest_.substr(0, count));
        rest_.remove_prefix(count);
        return count > 0;
    }

    std::string_view word() {
        const std::string_view found = detail::word_at(rest_);
        rest_.remove_prefix(found.size());
        return found;
    }

    bool step(char letter, bool has_zone) {
        switch (letter) {
            case 'Y':
                return number(4, year_);
            case 'y':
                if (!number(2, year_)) return false;
                year_ += year_ >= 69 ? 1900 : 2000;
                return true;
            case 'm':
                return number(2, month_);
            case 'b':
                return (month_ = detail::month_of(word())) > 0;
            case 'd':
                return number(2, day_);
            case 'j':
                return number(3, day_of_year_) && day_of_year_ > 0;
            case 'a':
                return detail::is_weekday(word());
            case 'H':
            case 'I':
                return number(2, hour_);
            case 'p': {
                const std::string_view half = word();
                half_ = compare_names(half, "PM") == 0 ? 'P' : compare_names(half, "AM") == 0 ? 'A' : '\0';
                return half_ != '\0';
            }
            case 'M':
                return number(2, minute_);
            case 'S':
                return number(2, second_);
            case 'f':
                return detail::take_fraction_ms(rest_, fraction_ms_);
            case 'z': {
                const std::string_view before = rest_;
                return detail::take_offset(rest_, offset_ms_) && rest_.size() < before.size();
            }
            case 'Z':
                return zone_name(has_zone);
            case 's':
                return epoch();
            default:
                return false;
        }
    }

    // Without a ZONE nobody knows what CET means.
    bool zone_name(bool has_zone) {
        if (is_strict_) {
            const bool has_offset = offset_ms_.has_value();  // of %z, which has taken the name too
            if (!has_offset && (rest_.empty() || detail::take_offset(rest_, offset_ms_))) return offset_ms_.has_value();
            const std::string_view name = word();
            if (!has_offset) abbreviation_ = name;
            return has_offset || !name.empty();
        }
        const std::string_view name = word();
        const bool is_utc = compare_names(name, "UTC") == 0 || compare_names(name, "GMT") == 0 || name == "Z";
        if (is_utc) offset_ms_ = 0;
        return is_utc || (has_zone && !name.empty());
    }

    bool epoch() {
        const std::size_t digits_max = is_strict_ ? 11 : 15;  // more are milliseconds
        const bool is_negative = detail::take_char(rest_, '-');
        const std::size_t count = detail::digits_at(rest_);
        if (count == 0 || count > digits_max) return false;
        const auto seconds = leading_number<std::int64_t>(rest_);
        rest_.remove_prefix(count);
        epoch_s_ = is_negative ? -seconds : seconds;
        return true;
    }

    std::string_view steps_, rest_, text_, abbreviation_;
    bool is_strict_;
    int year_ = 0, month_ = 0, day_ = 0, day_of_year_ = 0, hour_ = 0, minute_ = 0, second_ = 0;
    char half_ = '\0';  // A or P
    std::int64_t fraction_ms_ = 0;
    std::optional<std::int64_t> offset_ms_, epoch_s_;
};

// Spreadsheets count 29 February 1900, which never was, so only serials after it are days since 30 December 1899.
constexpr std::int64_t serial_1900_days = detail::days_since_epoch(1899, 12, 30);
constexpr std::int64_t serial_1904_days = detail::days_since_epoch(1904, 1, 1);

std::optional<detail::LocalTime> read_serial(std::string_view text, std::int64_t epoch_days) {
    std::string number(text);
    std::ranges::replace(number, ',', '.');
    if (!detail::Decimal::parse(number)) return std::nullopt;
    const auto days = leading_number<double>(number);
    const double least = epoch_days == serial_1900_days ? 61 : 1;
    const auto end = static_cast<double>(detail::days_since_epoch(10'000, 1, 1) - epoch_days);
    if (days < least || days >= end) return std::nullopt;
    return detail::LocalTime{epoch_days * detail::day_ms + std::llround(days * detail::day_ms), std::nullopt};
}

}  // namespace

std::optional<TwelveMonths> TwelveMonths::parse(std::string_view text) {
    if (text.size() != 4 && (text.size() != 7 || text[4] != '-')) return std::nullopt;
    const int number = number_from<int>(text.substr(0, 4)).value_or(0);
    const int month = text.size() == 4 ? 1 : number_from<int>(text.substr(5)).value_or(0);
    if (number < 1970 || month < 1 || month > 12) return std::nullopt;
    return TwelveMonths{number, month};
}

Result<std::shared_ptr<const TimeRule>> TimeRule::make(std::string format, const std::string& zone, std::string table,
                                                       const std::string& first_table, bool may_lack_year) {
    auto rule = std::make_shared<TimeRule>();
    if (compare_names(format, "excel") == 0) rule->serial_epoch_days_ = serial_1900_days;
    if (compare_names(format, "excel1904") == 0) rule->serial_epoch_days_ = serial_1904_days;
    if (!format.empty() && !rule->is_date_serial()) rule->steps_ = TRY(expanded(format, may_lack_year));
    rule->lacks_year_ = !rule->steps_.empty() && !tells_year(rule->steps_);
    rule->format_ = std::move(format);
    if (zone.empty()) return std::shared_ptr<const TimeRule>(std::move(rule));
    rule->names_table_ = !table.empty();
    rule->table_ = table.empty() ? std::string(newest_table()) : std::move(table);
    rule->first_table_ = first_table.empty() ? rule->table_ : first_table;
    for (const std::string& version : {rule->first_table_, rule->table_}) {
        if (!Zone::has_table(version))
            return bad("this version of Weirhouse has no table ", version, " of time zones; its newest is ",
                       newest_table());
    }
    if (rule->table_ < rule->first_table_)
        return bad("the table ", rule->table_, " of time zones is older than ", rule->first_table_);
    for (const std::string_view version : Zone::tables_between(rule->first_table_, rule->table_)) {
        if (rule->zones_.emplace_back(Zone::find(version, zone)) == nullptr)
            return bad("there is no time zone '", zone,
                       "': write its name in the IANA database, such as 'Europe/Berlin'");
    }
    rule->zone_name_ = rule->zones_.back()->name();
    if (rule->steps_.find("%Z") != std::string::npos)
        rule->abbreviations_ = Zone::find(Zone::table_of_abbreviations, zone);
    return std::shared_ptr<const TimeRule>(std::move(rule));
}

Result<std::shared_ptr<const TimeRule>> TimeRule::make_for_time_of_day(const std::string& format) {
    auto rule = std::make_shared<TimeRule>();
    rule->steps_ = TRY(expanded("%F " + format));
    rule->format_ = format;
    rule->is_time_of_day_ = true;
    const auto has = [&rule](std::string_view letter) { return rule->steps_.find(letter) != std::string::npos; };
    if ((!has("%H") && !has("%I")) || has("%z") || has("%Z") || !rule->format_fault().empty())
        return bad("the FORMAT of a TIME has the hour, and no day or zone, such as '%I:%M %p'");
    return std::shared_ptr<const TimeRule>(std::move(rule));
}

std::string_view TimeRule::newest_table() {
    return Zone::newest_table();
}

bool TimeRule::continues(const TimeRule& earlier) const {
    return format_ == earlier.format_ && zone_name_ == earlier.zone_name_ && first_table_ == earlier.first_table_ &&
           table_ >= earlier.table_;
}

std::string TimeRule::format_fault() const {
    std::string letters;
    for (std::size_t i = 0; i < steps_.size(); ++i)
        if (steps_[i] == '%') letters += steps_[++i];
    const auto count = [&letters](std::string_view some) {
        return std::ranges::count_if(letters, [some](char c) { return some.find(c) != std::string_view::npos; });
    };
    const std::string hint = ": %m is the month, %M the minute, %S the second, and %s the seconds since 1970";
    using Part = std::pair<std::string_view, const char*>;
    for (const auto& [some, part] : {Part{"Yy", "year"}, Part{"mbj", "month"}, Part{"dj", "day"}, Part{"HI", "hour"},
                                     Part{"M", "minute"}, Part{"S", "second"}, Part{"f", "fraction"}, Part{"s", "time"},
                                     Part{"p", "half of the day"}, Part{"z", "offset"}}) {
        if (count(some) > 1) return concat("FORMAT has the ", part, " twice", hint);
    }
    if (count("s") > 0 && count("YymbjdHIMS") > 0) return "FORMAT has %s beside other parts of a time" + hint;
    if (count("S") > count("M") || count("M") > count("HI"))
        return "FORMAT has seconds without minutes, or minutes without hours" + hint;
    return {};
}

ReaderVersion TimeRule::reader() const {
    return table_ == oldest_table ? ReaderVersion::strict_with_zones_2025b : reader_version;
}

std::optional<std::int64_t> TimeRule::read_before(std::string_view text, std::int64_t arrival_ms,
                                                  ReaderVersion reader) const {
    constexpr int leap_gap_max = 8;  // years between two 29ths of February
    // One day is the slack, and the other covers the zones in which the year begins earlier.
    const auto latest = static_cast<int>(detail::civil_date(arrival_ms / detail::day_ms + 2).year);
    for (int year = latest; year >= latest - leap_gap_max; --year)
        if (const auto ms = read(text, reader, TwelveMonths{year}); ms && *ms - detail::day_ms <= arrival_ms) return ms;
    return std::nullopt;
}

std::optional<std::int64_t> TimeRule::read(std::string_view text, ReaderVersion reader,
                                           std::optional<TwelveMonths> months) const {
    if (lacks_year_ != months.has_value()) return std::nullopt;
    const bool is_strict = reads_times_strictly(reader);
    std::optional<detail::LocalTime> time;
    if (is_date_serial()) {
        time = read_serial(text, serial_epoch_days_);
    } else if (!steps_.empty()) {
        const std::string on_first_day = is_time_of_day_ ? concat("1970-01-01 ", text) : std::string();
        Reader steps(steps_, is_time_of_day_ ? std::string_view(on_first_day) : text, is_strict);
        time = steps.read(!zones_.empty(), months);
        if (time && !time->offset_ms && !steps.abbreviation().empty()) {
            if (abbreviations_ != nullptr)
                time->offset_ms = abbreviations_->offset_ms_of(steps.abbreviation(), time->ms);
            if (!time->offset_ms) return std::nullopt;
        }
    } else {
        if (is_strict && detail::spells_time(text)) return std::nullopt;
        if (const std::optional<std::int64_t> ms = detail::read_time_number(text)) return ms;
        time = detail::read_time_form(text);
    }
    if (!time) return std::nullopt;
    if (time->offset_ms || zones_.empty()) return time->ms - time->offset_ms.value_or(0);
    return (reads_zones_2025b(reader) ? zones_.front() : zones_.back())->to_utc(time->ms);
}

std::string TimeRule::write(std::int64_t ms, std::int64_t microseconds) const {
    const auto has = [this](std::string_view letter) { return steps_.find(letter) != std::string::npos; };
    std::int64_t local_ms = ms;
    if (!zones_.empty() && !has("%z") && !has("%Z") && !has("%s")) {
        // Near a change of the clocks, the first steps may use the offset of the other side.
        for (int step = 0; step < 3; ++step)
            local_ms += ms - zones_.back()->to_utc(local_ms);
    }
    std::string text;
    if (is_date_serial())
        append_real(text, static_cast<double>(local_ms - serial_epoch_days_ * detail::day_ms) / detail::day_ms);
    for (std::size_t i = 0; i < steps_.size(); ++i) {
        if (steps_[i] != '%') {
            text += steps_[i];
            continue;
        }
        const char letter = steps_[++i];
        if (letter == 'z' || letter == 'Z')
            text += letter == 'z' ? "+0000" : "UTC";
        else if (letter == 'f')
            text += std::to_string(1'000'000 + (ms % 1000 + 1000) % 1000 * 1000 + microseconds).substr(1);
        else if (const Result<std::string> part = format_time(steps_.substr(i - 1, 2), local_ms))
            text += part.value();
    }
    return text;
}

}  // namespace weir::record

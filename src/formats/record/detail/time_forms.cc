#include "record/detail/time_forms.h"

#include "base/ascii.h"
#include "base/name_map.h"
#include "record/detail/civil.h"
#include "record/detail/decimal.h"

#include <algorithm>
#include <array>

namespace weir::record::detail {
namespace {

constexpr std::size_t short_name_bytes = 3;

// Its position counted from 1, 0: none of them.
template <std::size_t count>
int name_in(const std::array<std::string_view, count>& known, std::string_view word) {
    for (std::size_t i = 0; i < count; ++i) {
        if (compare_names(word, known[i]) == 0 || compare_names(word, known[i].substr(0, short_name_bytes)) == 0)
            return static_cast<int>(i) + 1;
    }
    return 0;
}

// 20260305081500 would be the year 2612 as milliseconds; whoever sends it means a date.
bool spells_date(std::string_view digits) {
    if (digits.size() != 14 && digits.size() != 17) return false;
    const int year = value_of_digits(digits.substr(0, 4));
    return year >= 1900 && year < 3000 &&
           is_date(year, value_of_digits(digits.substr(4, 2)), value_of_digits(digits.substr(6, 2))) &&
           value_of_digits(digits.substr(8, 2)) < 24 && value_of_digits(digits.substr(10, 2)) < 60 &&
           value_of_digits(digits.substr(12, 2)) < 60;
}

class FormReader {
  public:
    explicit FormReader(std::string_view text) : rest_(text) {}

    std::optional<LocalTime> read() {
        skip_blanks();
        if (const std::string_view word = word_at(rest_); is_weekday(word)) {
            rest_.remove_prefix(word.size());
            (void)take(',');
            skip_blanks();
        }
        const bool has_date = !rest_.empty() && is_ascii_letter(rest_[0]) ? month_first() : numbers_first();
        if (!has_date) return std::nullopt;
        if (needs_year_ || !at_end()) {
            if (!time_of_day()) return std::nullopt;
            if (needs_year_ ? !year_behind() : !take_offset(rest_, offset_ms_)) return std::nullopt;
        }
        if (!at_end() || needs_time_ || !is_date(year_, month_, day_)) return std::nullopt;
        return LocalTime{days_since_epoch(year_, month_, day_) * day_ms + time_ms_, offset_ms_};
    }

  private:
    bool take(char c) { return take_char(rest_, c); }
    void skip_blanks() { rest_.remove_prefix(blanks_at(rest_)); }
    bool at_end() const { return rest_.find_first_not_of(' ') == std::string_view::npos; }
    // Between `least` and `most` digits, and no more of them behind.
    bool number(std::size_t least, std::size_t most, int& out) {
        const std::size_t count = digits_at(rest_);
        if (count < least || count > most) return false;
        out = value_of_digits(rest_.substr(0, count));
        rest_.remove_prefix(count);
        return true;
    }
    bool month_name() {
        const std::string_view word = word_at(rest_);
        month_ = month_of(word);
        rest_.remove_prefix(word.size());
        return month_ > 0;
    }

    // Mar 5, 2026; or Mar  5 08:15:00 2026, whose year comes last
    bool month_first() {
        if (!month_name()) return false;
        (void)take('.');
        skip_blanks();
        if (!number(1, 2, day_)) return false;
        (void)take(',');
        skip_blanks();
        needs_year_ = digits_at(rest_) != 4;
        return needs_year_ || number(4, 4, year_);
    }

    bool numbers_first() {
        const std::size_t count = digits_at(rest_);
        if (count == 8) {  // 20260305, which only a time behind it makes a date
            year_ = value_of_digits(rest_.substr(0, 4));
            month_ = value_of_digits(rest_.substr(4, 2));
            day_ = value_of_digits(rest_.substr(6, 2));
            rest_.remove_prefix(8);
            needs_time_ = true;
            return true;
        }
        const char separator = count < rest_.size() ? rest_[count] : '\0';
        if (std::string_view("-/. ").find(separator) == std::string_view::npos) return false;
        if (count == 4) {
            return separator != ' ' && number(4, 4, year_) && take(separator) && number(1, 2, month_) &&
                   take(separator) && number(1, 2, day_);
        }
        if (!number(1, 2, day_) || !take(separator)) return false;
        if (separator == '.' && digits_at(rest_) > 0) return number(1, 2, month_) && take('.') && number(4, 4, year_);
        skip_blanks();  // 5. March 2026
        if (!month_name()) return false;
        (void)take('.');
        if (separator != '.' && separator != ' ' && !take(separator)) return false;
        skip_blanks();
        return number(4, 4, year_);
    }

    // What stands between a date and its time, and the time: 8:15, 08:15:00.25, T081500
    bool time_of_day() {
        const std::size_t before = rest_.size();
        (void)take(',');
        skip_blanks();
        if (rest_.size() == before && !take('T') && !take('t') && !take(':')) return needs_year_ && clock();
        return clock();
    }

    bool clock() {
        int hour = 0, minute = 0, second = 0;
        const std::size_t count = digits_at(rest_);
        if (count == 4 || count == 6) {
            hour = value_of_digits(rest_.substr(0, 2));
            minute = value_of_digits(rest_.substr(2, 2));
            second = value_of_digits(rest_.substr(4, count - 4));
            rest_.remove_prefix(count);
        } else {
            if (!number(1, 2, hour) || !take(':') || !number(2, 2, minute)) return false;
            if (take(':') && !number(2, 2, second)) return false;
        }
        if (hour > 23 || minute > 59 || second > 60) return false;  // 60: a leap second
        time_ms_ = ((hour * 60 + minute) * 60 + second) * std::int64_t{1000};
        if ((take('.') || take(',')) && !take_fraction_ms(rest_, time_ms_)) return false;
        needs_time_ = false;
        return half_of_day(hour);
    }

    // 08:15 PM. False: 13:15 PM.
    bool half_of_day(int hour) {
        const std::size_t blanks = blanks_at(rest_);
        const std::string_view word = rest_.substr(blanks, 2);
        const bool is_pm = compare_names(word, "PM") == 0;
        if (!is_pm && compare_names(word, "AM") != 0) return true;
        if (hour < 1 || hour > 12) return false;
        time_ms_ += ((is_pm ? 12 : 0) - (hour == 12 ? 12 : 0)) * std::int64_t{3'600'000};
        rest_.remove_prefix(blanks + word.size());
        return true;
    }

    // 08:15:00 2026, or 08:15:00 +0100 2026
    bool year_behind() {
        skip_blanks();
        if (digits_at(rest_) != 4) {
            const std::size_t blank = rest_.find(' ');
            if (blank == std::string_view::npos) return false;
            std::string_view zone = rest_.substr(0, blank);
            if (!take_offset(zone, offset_ms_) || !zone.empty()) return false;
            rest_.remove_prefix(blank);
            skip_blanks();
        }
        return number(4, 4, year_);
    }

    std::string_view rest_;
    int year_ = 0, month_ = 0, day_ = 0;
    std::int64_t time_ms_ = 0;
    std::optional<std::int64_t> offset_ms_;
    bool needs_year_ = false, needs_time_ = false;
};

// Behind an offset the zone's name adds nothing: +01:00[Europe/Berlin], GMT+0100 (Central European Time), +0100 CET.
void skip_zone_name(std::string_view& rest) {
    constexpr std::size_t abbreviation_bytes_max = 5;
    const std::size_t begin = blanks_at(rest);
    const std::string_view name = rest.substr(begin);
    std::size_t size = 0;
    if (name.starts_with('(') || name.starts_with('[')) {
        const std::size_t close = name.find(name[0] == '(' ? ')' : ']');
        size = close == std::string_view::npos ? 0 : close + 1;
    } else if (begin > 0) {
        while (size < name.size() && name[size] >= 'A' && name[size] <= 'Z')
            ++size;
        if (size > abbreviation_bytes_max) size = 0;
    }
    if (size > 0) rest.remove_prefix(begin + size);
}

}  // namespace

int month_of(std::string_view word) {
    return name_in(month_names, word);
}

bool is_weekday(std::string_view word) {
    return name_in(weekday_names, word) > 0;
}

bool take_offset(std::string_view& rest, std::optional<std::int64_t>& offset_ms) {
    std::string_view at = rest.substr(blanks_at(rest));
    if (at.empty()) {
        rest = at;
        return true;
    }
    bool is_named = false;
    for (const std::string_view name : {"UTC", "GMT", "Z"}) {
        if (compare_names(at.substr(0, name.size()), name) != 0) continue;
        at.remove_prefix(name.size());
        is_named = true;
        break;
    }
    std::int64_t minutes = 0;
    const bool is_behind = take_char(at, '-');
    const bool is_number = is_behind || take_char(at, '+');
    if (is_number) {
        const std::size_t count = digits_at(at);
        if (count != 4 && count != 2 && !(count == 1 && is_named)) return false;  // GMT+1
        const int hour = value_of_digits(at.substr(0, std::min<std::size_t>(count, 2)));
        int minute = count == 4 ? value_of_digits(at.substr(2, 2)) : 0;
        at.remove_prefix(count);
        if (count <= 2 && !at.empty() && at[0] == ':') {
            if (digits_at(at, 1) != 2) return false;
            minute = value_of_digits(at.substr(1, 2));
            at.remove_prefix(3);
        }
        if (hour > 23 || minute > 59) return false;
        minutes = (hour * 60 + minute) * (is_behind ? -1 : 1);
    } else if (!is_named) {
        return false;
    }
    if (!at.empty() && is_ascii_letter(at[0])) return false;  // UTCx
    offset_ms = minutes * 60'000;
    if (is_number || at.starts_with('[')) skip_zone_name(at);  // Z[UTC]
    rest = at;
    return true;
}

std::optional<std::int64_t> read_time_number(std::string_view text) {
    constexpr std::uint64_t seconds_min = 100'000'000, ms_min = 100'000'000'000, us_min = 100'000'000'000'000,
                            ns_min = 100'000'000'000'000'000;
    const std::optional<Decimal> number = Decimal::parse(text);
    const std::optional<std::uint64_t> whole = number ? number->whole() : std::nullopt;
    if (!whole || *whole < seconds_min || *whole > INT64_MAX) return std::nullopt;
    const auto size = static_cast<std::int64_t>(*whole);
    if (number->is_negative()) {
        if (*whole < ms_min || size > time_ms_max) return std::nullopt;
        return -size;
    }
    if (spells_date(number->whole_digits())) return std::nullopt;
    if (*whole >= ns_min) return size / 1'000'000;
    if (*whole >= us_min) return size / 1000;
    if (*whole >= ms_min) return size;
    const std::int64_t point = number->point();
    return size * 1000 + number->digit(point) * 100 + number->digit(point + 1) * 10 + number->digit(point + 2);
}

bool spells_time(std::string_view number) {
    if (number.size() < 12 || !is_digit(number[4])) return false;  // most times are told apart here
    if (number.ends_with(".0")) number.remove_suffix(2);           // pandas, in a column with gaps
    if ((number.size() != 12 && number.size() != 14) || digits_at(number) != number.size()) return false;
    // Midnight in milliseconds is somebody's birthday.
    if (read_time_number(number).value_or(1) % day_ms == 0) return false;
    const auto at = [number](std::size_t place, std::size_t count = 2) {
        return value_of_digits(number.substr(place, count));
    };
    const auto is_day = [](int year, int month, int day) {
        return year >= 1900 && year < 2100 && is_date(year, month, day);
    };
    const bool ends_in_clock = at(8) < 24 && at(10) < 60 && (number.size() == 12 || at(12) < 60);
    if (ends_in_clock &&
        (is_day(at(0, 4), at(4), at(6)) || is_day(at(4, 4), at(2), at(0)) || is_day(at(4, 4), at(0), at(2))))
        return true;
    const bool has_short_year = number.size() == 12 && at(0) >= 20 && at(0) <= 35;
    return has_short_year && is_day(2000 + at(0), at(2), at(4)) && at(6) < 24 && at(8) < 60 && at(10) < 60;
}

std::optional<LocalTime> read_time_form(std::string_view text) {
    return FormReader(text).read();
}

}  // namespace weir::record::detail

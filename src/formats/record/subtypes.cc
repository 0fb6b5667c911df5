#include "record/subtypes.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "record/detail/decimal.h"
#include "record/detail/json_value.h"
#include "record/detail/number_format.h"
#include "record/time.h"
#include "record/time_math.h"
#include "record/time_rule.h"

#include <algorithm>
#include <cstdlib>

namespace weir::record {
namespace {

std::string_view without_quotes(std::string_view token) {
    return token.size() >= 2 && token.front() == '"' ? token.substr(1, token.size() - 2) : token;
}

// Without an exponent. nullopt: it says no number, or one of more than 1000 digits.
std::optional<std::string> decimal_digits(std::string_view token) {
    constexpr std::int64_t digits_max = 1000;
    const std::string_view text = without_quotes(token);
    const std::optional<detail::Decimal> number = detail::Decimal::parse(text);
    if (!number || text.size() > digits_max || std::abs(number->point()) > digits_max) return std::nullopt;
    const std::int64_t written = std::ranges::count_if(text.substr(0, text.find_first_of("eE")), is_digit);
    std::string digits;
    for (std::int64_t place = std::min<std::int64_t>(number->point() - 1, 0);
         place < std::max(written, number->point()); ++place) {
        if (place == number->point()) digits += '.';
        if (digits == "0") digits.clear();
        digits += static_cast<char>('0' + (place < 0 || place >= written ? 0 : number->digit(place)));
    }
    return (number->is_negative() ? "-" : "") + digits;
}

}  // namespace

std::optional<std::string> date_of_text(std::string_view text) {
    constexpr std::int64_t whole_day_ms = 86'400'000;
    const std::optional<std::int64_t> ms = is_digits(text) ? std::nullopt : parse_time(text);
    if (!ms || *ms % whole_day_ms != 0 || !is_calendar_time(*ms)) return std::nullopt;
    return format_rfc3339(*ms).substr(0, 10);
}

std::optional<std::string> time_of_day_of_text(std::string_view text) {
    std::string time = concat(text.find(':') == 1 ? "0" : "", text.substr(0, 19));
    if (time.size() == 5) time += ":00";
    const auto is_below = [&time](std::size_t at, std::string_view limit) {
        const std::string_view part = std::string_view(time).substr(at, 2);
        return is_digits(part) && part < limit;
    };
    if (time.size() < 8 || time.size() > 18 || time[2] != ':' || time[5] != ':' || !is_below(0, "24") ||
        !is_below(3, "60") || !is_below(6, "60"))
        return std::nullopt;
    if (time.size() == 8) return time;
    if (time[8] != '.' || !is_digits(std::string_view(time).substr(9))) return std::nullopt;
    time.erase(time.find_last_not_of('0') + 1);
    if (time.back() == '.') time.pop_back();
    return time;
}

std::optional<std::string> date_of_text(std::string_view text, const TimeRule* format) {
    if (format == nullptr) return date_of_text(text);
    if (const std::optional<std::int64_t> ms = format->read(text)) return date_of_text(format_rfc3339(*ms));
    return text.size() == 10 && text[4] == '-' ? date_of_text(text) : std::nullopt;
}

std::optional<std::string> time_of_day_of_text(std::string_view text, const TimeRule* format) {
    if (const std::optional<std::int64_t> ms = format == nullptr ? std::nullopt : format->read(text))
        return time_of_day_at(microseconds_of(text, *ms));
    // Beside FORMAT '%I:%M %p', 1:08 has lost its half of the day.
    return format == nullptr || text.size() >= 8 ? time_of_day_of_text(text) : std::nullopt;
}

std::optional<std::string> time_of_day_of_literal(std::string_view text) {
    text = trimmed(text);
    const std::string half = lower_ascii(text.substr(std::max<std::size_t>(text.size(), 2) - 2));
    if (half != "am" && half != "pm") return time_of_day_of_text(text);
    std::optional<std::string> time = time_of_day_of_text(trimmed(text.substr(0, text.size() - 2)));
    const int hour = time ? leading_number<int>(*time) : 0;
    if (!time || hour > 12) return std::nullopt;
    return time->replace(0, 2, std::to_string(100 + hour % 12 + (half == "pm" ? 12 : 0)).substr(1));
}

std::string time_of_day_at(std::int64_t us) {
    constexpr std::int64_t whole_day_us = 86'400'000'000;
    const std::string time = format_microseconds((us % whole_day_us + whole_day_us) % whole_day_us);
    return time_of_day_of_text(std::string_view(time).substr(11, time.size() - 12)).value_or("");
}

std::int64_t microseconds_since_midnight(std::string_view time_of_day) {
    const auto part = [time_of_day](std::size_t at) { return leading_number<std::int64_t>(time_of_day.substr(at)); };
    std::string fraction(time_of_day.substr(std::min<std::size_t>(time_of_day.size(), 9)));
    fraction.resize(6, '0');
    return (part(0) * 3600 + part(3) * 60 + part(6)) * 1'000'000 + leading_number<std::int64_t>(fraction);
}

std::optional<std::string> uuid_of_text(std::string_view text) {
    constexpr std::size_t digits = 32, with_hyphens = 36;
    if (text.starts_with('{') && text.ends_with('}')) text = text.substr(1, text.size() - 2);
    if (text.size() != digits && text.size() != with_hyphens) return std::nullopt;
    std::string uuid = lower_ascii(text);
    for (std::size_t at = 0; at < with_hyphens; ++at) {
        const bool is_hyphen = at == 8 || at == 13 || at == 18 || at == 23;
        if (is_hyphen && text.size() == digits) uuid.insert(at, "-");
        const char c = uuid[at];
        if (is_hyphen ? c != '-' : !is_digit(c) && (c < 'a' || c > 'f')) return std::nullopt;
    }
    return uuid;
}

std::string digits_of(std::string_view token, NumberFormat format, double value) {
    const bool is_formatted = format != NumberFormat::plain && token.starts_with('"');
    const std::optional<std::string> digits = decimal_digits(
        is_formatted ? formatted_number(format, without_quotes(token)).value_or("") : std::string(token));
    double said = 0;
    if (digits && detail::read_real(*digits, said) && said == value) return *digits;
    std::string shortest;
    append_real(shortest, value);
    return decimal_digits(shortest).value_or("0");
}

std::int64_t microseconds_of(std::string_view token, std::int64_t ms) {
    const std::string_view text = without_quotes(token);
    std::string finer;  // the digits behind the milliseconds
    if (std::optional<std::string> number = decimal_digits(token)) {
        // Whatever its unit is, the number begins with the digits of `ms`.
        std::erase(*number, '.');
        if (const std::string coarse = std::to_string(ms); ms > 0 && number->starts_with(coarse))
            finer = number->substr(coarse.size());
    } else if (const std::size_t point = text.find_first_of(".,", text.find(':')); point != std::string_view::npos) {
        const std::string_view fraction = text.substr(point + 1, detail::digits_at(text.substr(point + 1)));
        if (fraction.size() > 3 && detail::value_of_digits(fraction.substr(0, 3)) == (ms % 1000 + 1000) % 1000)
            finer = fraction.substr(3);
    }
    finer.resize(3, '0');
    return ms * 1000 + detail::value_of_digits(finer);
}

std::optional<std::int64_t> parse_microseconds(std::string_view text) {
    const std::optional<std::int64_t> ms = parse_time(text);
    return ms && is_calendar_time(*ms) ? std::optional(microseconds_of(text, *ms)) : std::nullopt;
}

std::string format_microseconds(std::int64_t us) {
    const std::int64_t ms = floor_milliseconds(us), finer = (us % 1000 + 1000) % 1000;
    std::string text = format_rfc3339(ms);
    if (finer != 0 && is_calendar_time(ms)) text.insert(text.size() - 1, std::to_string(1000 + finer).substr(1));
    return text;
}

}  // namespace weir::record
